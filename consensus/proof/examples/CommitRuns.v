(* Runs of Commits.v. The first ones obey all rules. Each of the others switches one rule off, and
   reaches a state that a theorem excludes. *)
Require Import Play CommitSafety.

(* The request r has the key r as its home. This one writes the keys 1 and 2, in two ranges. *)
Definition lone := Plan false false [Participant 1 0 0 (Some 1); Participant 2 1 0 None].
(* The request 1 writes the keys 1 and 3, and the request 2 the keys 2 and 4. The keys 2 and 3 lie
   in one range, which keeps their vote under the participant 1. *)
Definition group := Plan true false [Participant 1 0 0 (Some 1); Participant 2 1 1 (Some 2);
                                     Participant 3 1 0 None; Participant 4 3 1 None].
Definition doubled := Plan true false [Participant 1 0 0 (Some 1); Participant 1 0 1 (Some 1)].
Definition plans := [lone; group; doubled].
Definition home_key (r : nat) := r.

Example plans_are_well_planned : Forall (well_planned home_key) plans.
Proof.
  repeat apply Forall_cons; auto; (split; [|split]); cbn; auto;
    intros [|[|[|[|p]]]] L; try lia; cbn; repeat split; try lia; try (now intros r [= <-]);
    try easy; intros [|[|[|[|q]]]]; cbn; lia.
Qed.

Definition after obeys := ending (step obeys plans home_key) start.
Definition possible obeys (P : state -> Prop) :=
  exists s, reachable start (step obeys plans home_key) s /\ P s.
Lemma by_story story obeys (P : state -> Prop) : P (after obeys story) -> possible obeys P.
Proof. exists (after obeys story). split; [apply ending_is_reachable|easy]. Qed.
Ltac tell story := apply (by_story story); vm_compute; repeat split; auto 20.
Definition refused s v :=
  match step all_rules plans home_key s v with None => True | _ => False end.
Definition fates_of s a := map (fates (attempts s a)) (seq 0 (size (plan_of plans a))).

Definition on a := map (On a).
Definition votes_yes := flat_map (fun p => [Send p; Vote p true]).
Definition lone_voted := on 0 (votes_yes [0; 1]).
Definition group_voted := on 1 (votes_yes [0; 1; 3]).
Definition commits_at_home a := on a [Commit; Decide true false].
Definition finished_at_home a n := on a (map Check (seq 0 n) ++ [Finish true; Decide true true]).
Definition carried a r others := on a (Forward r :: map (fun p => Release p (commits r)) others).
Definition lone_committed := lone_voted ++ commits_at_home 0 ++ carried 0 Committed [1].
Definition group_finished := group_voted ++ finished_at_home 1 4 ++ carried 1 Committed [1; 2; 3].

Example a_coordinator_commits : possible all_rules (fun s =>
  told s 0 true /\ fates_of s 0 = [[true]; [true]] /\ locks (attempts s 0) 0 = Free).
Proof. tell (lone_committed ++ on 0 [SendEnd; Drop]). Qed.

Example a_no_aborts : possible all_rules (fun s =>
  told s 0 false /\ fates_of s 0 = [[false]; []] /\ answers s 1 = Unanswered).
Proof. tell (on 0 [Send 0; Send 1; Vote 0 true; Vote 1 false; Undo; Release 0 false]). Qed.

(* The coordinator dies after its prepares. *)
Example a_finisher_commits_a_group : possible all_rules (fun s =>
  coordinator (attempts s 1) = Voting /\ fates_of s 1 = [[true]; [true]; [true]; [true]] /\
  answers s 1 = OfAttempt 1 /\ answers s 2 = OfAttempt 1).
Proof. tell group_finished. Qed.

(* The first finisher dies too, after one of the other ranges. *)
Example a_second_finisher_completes : possible all_rules (fun s =>
  fates_of s 1 = [[true]; [true]; [true]; [true]] /\ locks (attempts s 1) 0 = Free).
Proof.
  tell (group_voted ++ finished_at_home 1 4 ++ carried 1 Committed [3] ++ finished_at_home 1 1 ++
        carried 1 Committed [1; 2; 3] ++ on 1 [SendEnd; Drop]).
Qed.

Example a_finisher_aborts_and_a_late_prepare_takes_no_lock : possible all_rules (fun s =>
  fates_of s 0 = [[false]; []] /\ refused s (On 0 (Vote 1 true))).
Proof.
  tell (on 0 [Send 0; Send 1; Vote 0 true; Check 0; Check 1; Finish false; Decide false true]).
Qed.

Example a_coordinator_that_gives_up_learns_of_the_commit : possible all_rules (fun s =>
  told s 0 true /\ refused s (On 0 (Report false))).
Proof.
  tell (lone_voted ++ finished_at_home 0 2 ++ on 0 [GiveUp; Decide false false; Report true]).
Qed.

Example a_repeat_commits_after_an_abort : possible all_rules (fun s =>
  fates_of s 0 = [[false]; [false]] /\ applied s 1 0 /\ answers s 1 = OfAttempt 1).
Proof.
  tell (lone_voted ++ on 0 [GiveUp; Decide false false] ++ carried 0 Aborted [1] ++ group_finished).
Qed.

Example a_repeat_is_refused_after_a_commit : possible all_rules (fun s =>
  refused s (On 1 (Vote 0 true)) /\ ~ refused s (On 1 (Vote 0 false)) /\ refused s (Run 1) /\
  refused s (Conclude 1 None)).
Proof. tell (lone_committed ++ on 1 [Send 0]). Qed.

Example a_conclusion_passes_the_lock_of_its_aborted_attempt : possible all_rules (fun s =>
  locked s 0 0 /\ commands s 1 = 1).
Proof. tell (on 0 [Send 0; Vote 0 true; Undo] ++ [Conclude 1 (Some 0)]). Qed.

Definition half_resolved := lone_voted ++ commits_at_home 0.
Example all_or_none_premises : possible all_rules (fun s => applied s 0 0 /\ locked s 0 1).
Proof. tell half_resolved. Qed.
Example at_most_once_premises :
  possible all_rules (fun s => applied s 1 3 /\ request group 3 = Some 2).
Proof. tell group_finished. Qed.
Example reports_are_true_premises : possible all_rules (fun s => told s 0 true /\ told s 1 false).
Proof. tell (half_resolved ++ on 1 [Send 0; Vote 0 false; Undo]). Qed.
Example answers_are_true_premises : possible all_rules (fun s => answers s 1 = OfAttempt 0).
Proof. tell half_resolved. Qed.
Example finishers_suffice_premises : possible all_rules (fun s => locked s 1 0 /\ locked s 1 3).
Proof. tell group_voted. Qed.

Definition rule_eq (a b : rule) : {a = b} + {a <> b}.
Proof. decide equality. Defined.
Definition without r := possible (fun other => negb (yes (rule_eq r other))).
Definition torn a p q s := applied s a p /\ undone s a q.

(* A finisher finds no home and undoes the other lock. Then the home's prepare arrives. *)
Example a_check_must_fence : without Fence (torn 0 0 1).
Proof.
  tell (on 0 [Send 0; Send 1; Vote 1 true; Check 0; UndoOrphans; Release 1 false; Vote 0 true] ++
        commits_at_home 0).
Qed.

(* A check fences the participant 2 alone, and the prepare looks only at the participant 1. *)
Example a_prepare_must_heed_every_fence :
  without HeedAllFences (fun s => told s 1 true /\ undone s 1 0).
Proof.
  tell (on 1 (votes_yes [0; 3] ++
              [Send 1; Check 2; Finish false; Decide false true; Vote 1 true; Commit])).
Qed.

(* The participant 2 has neither a lock nor a vote after its resolve, so it looks like a no. *)
Example a_repeated_prepare_must_get_the_kept_vote : without RecallKeptVote (torn 1 0 3).
Proof.
  tell (group_voted ++ finished_at_home 1 4 ++ carried 1 Committed [1; 2] ++
        on 1 [Recall 2; Undo; Release 3 false]).
Qed.

Example a_forgotten_vote_must_be_noticed :
  without NoticeForgetting (fun s => fates_of s 0 = [[true]; [true; true]]).
Proof. tell (lone_committed ++ on 0 [Forget 1; Vote 1 true; Release 1 true]). Qed.

Example a_missing_vote_is_not_a_no : without UndoOnlyAfterNo (torn 0 0 1).
Proof. tell (lone_voted ++ finished_at_home 0 2 ++ on 0 [Undo; Release 1 false]). Qed.

Example a_sender_must_carry_the_outcome_of_the_home : without CarryWhatStands (torn 0 0 1).
Proof. tell (lone_voted ++ finished_at_home 0 2 ++ on 0 [GiveUp] ++ carried 0 Aborted [1]). Qed.

Example the_end_must_follow_all_resolves : without EndLast (torn 0 0 1).
Proof. tell (half_resolved ++ on 0 [SendEnd; Drop; Check 0; UndoOrphans; Release 1 false]). Qed.

(* In the next three, the request 1 takes effect twice. *)
Example a_prepare_must_heed_answers : without HeedAnswers (fun s => applied s 0 0 /\ applied s 1 0).
Proof. tell (lone_committed ++ group_finished). Qed.

Example ids_in_a_group_must_differ : without DistinctIds (fun s => applied s 2 0 /\ applied s 2 1).
Proof. tell (on 2 (votes_yes [0]) ++ commits_at_home 2 ++ carried 2 Committed [1]). Qed.

Example a_home_must_be_locked : without LockHomes (fun s => applied s 0 0 /\ applied s 1 0).
Proof. tell (lone_voted ++ group_voted ++ commits_at_home 0 ++ commits_at_home 1). Qed.

(* The request 2 is concluded while the lock of its home, which is not the group's, stands. *)
Example a_command_must_wait_for_the_lock_of_its_request :
  without CommandsWait (fun s => commands s 2 = 1 /\ applied s 1 1).
Proof.
  tell (group_voted ++ [Conclude 2 None] ++ commits_at_home 1 ++ carried 1 Committed [1]).
Qed.
