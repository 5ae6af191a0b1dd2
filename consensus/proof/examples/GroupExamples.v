(* One run that meets the premises of theorems 1 to 4 and 6 to 9, so that none of them is empty.
   ClockExamples.v does the same for theorem 5. *)
Require Import Stories Theorems.

Definition three := Config [1; 2; 3] [].
Definition joint := Config [2; 3; 4] [1; 2; 3].
Definition story :=
  (* Replica 1 leads term 1, commits one entry, and crashes before its second one is durable. *)
  stands 1 1 ++ votes 2 1 1 ++ leasing 1 [Win false] ++ does 1 [Propose (Command 7); Sync] ++
  accepts 2 1 ++ does 1 [Commit 1; Apply 1; Propose (Command 8)] ++ accepts 2 2 ++
  leasing 1 [Resign; Log (Crash 1)] ++
  (* Replica 3 pulls both entries, wins term 2 and gains a lease. *)
  does 3 [Raise 1; Pull 1 2; Sync; Sync] ++ stands 3 2 ++ votes 2 2 3 ++ leasing 3 [Win false] ++
  supports 2 3 ++ binds 2 3 ++ does 3 [Propose (Command 0); Sync] ++ accepts 2 3 ++
  does 3 [Commit 3; Apply 3] ++
  (* It begins a joint change. The new replica 4 starts from a snapshot. *)
  does 3 [Propose (Members joint); Sync] ++ accepts 2 4 ++ does 3 [Commit 4; Apply 4] ++
  does 4 [Raise 2; Install 4; Sync; Sync; Learn 4; Apply 4] ++
  (* It moves to term 4 and keeps its lease [H-12]. Then it answers a read of each kind. *)
  stands 3 4 ++ votes 2 4 3 ++ leasing 3 [Win true] ++ reads_by_lease 3 0 4 ++
  does 3 [Propose (Command 0); Sync] ++ accepts 2 5 ++ does 3 [Commit 5; Apply 5] ++
  map (InGroup 3) [Arrive 1; Confirm 1 3; Confirm 1 2; ClearByRound 1; Answer 1 5].

Definition s := ending (system_step three defaults) system_start story.
Definition l := leases (group s).
Definition b := base l.
Definition first_entry : log := [(1, Command 7)].
Definition leased a := has_lease three (by_clocks defaults s) l a = true.

Example system_obeys_the_log_premises : reachable system_start (system_step three defaults) s.
Proof. apply ending_is_reachable. Qed.
Definition reached := reachable start (step three) b.
Lemma is_reached : reached.
Proof. exact (system_obeys_the_log _ _ _ system_obeys_the_log_premises). Qed.
Definition timed := sound defaults /\ reachable system_start (system_step three defaults) s.
Lemma is_timed : timed.
Proof. exact (conj defaults_sound system_obeys_the_log_premises). Qed.

Lemma first_entry_committed : committed b 1 first_entry.
Proof. right. exists 1, 1, first_entry. split; [vm_compute; auto 6|auto]. Qed.

Example election_safety_premises : reached /\ map fst (elected (past b)) = [(4, 3); (2, 3); (1, 1)].
Proof. split; [exact is_reached|vm_compute; reflexivity]. Qed.

Example log_matching_premises : reached /\
  prefix first_entry (entries (current b 1)) /\ prefix first_entry (entries (current b 4)).
Proof. split; [exact is_reached|]. split; apply holds_true; vm_compute; reflexivity. Qed.

Example leader_completeness_premises : reached /\
  committed b 1 first_entry /\ In (2, 3, (1, Command 8) :: first_entry) (elected (past b)).
Proof. split; [exact is_reached|]. split; [exact first_entry_committed|vm_compute; auto]. Qed.

Example state_machine_safety_premises : reached /\ committed b 1 first_entry /\
  map (fun n => length (applied (machines b n))) [1; 2; 3; 4] = [1; 0; 5; 4].
Proof. split; [exact is_reached|]. split; [exact first_entry_committed|now vm_compute]. Qed.

Example no_preemption_premises : timed /\ reign l 3 = Some (2, 4) /\ leased 3 /\
  In (2, 3, (1, Command 8) :: first_entry) (elected (past b)).
Proof. split; [exact is_timed|vm_compute; auto]. Qed.

Example lease_disjointness_premises : timed /\ leased 3.
Proof. split; [exact is_timed|now vm_compute]. Qed.

(* The read by round came after four commits, and the read by lease after three. *)
Example linearizable_reads_premises : timed /\
  map (fun '(x, p) => (length (before x), length p)) (answers (group s)) = [(4, 5); (3, 4)].
Proof. split; [exact is_timed|now vm_compute]. Qed.

Example leader_applies_first_premises : timed /\
  reign l 3 = Some (2, 4) /\ leased 3 /\ 2 <= last_term (applied (machines b 3)) /\
  In (1, first_entry) (published b).
Proof. split; [exact is_timed|vm_compute; auto 12]. Qed.

(* The same story without its clocks is a trace that the checker accepts. *)
Definition checker s := read_step three (not_withdrawn (leases s)) s.
Definition checked := ending checker read_start
  (flat_map (fun e => match e with InGroup n x => [(n, x)] | _ => [] end) story).
Example checked_traces_are_safe_premises : reachable read_start checker checked /\
  has_lease three (not_withdrawn (leases checked)) (leases checked) 3 = true /\
  length (answers checked) = 2.
Proof. split; [apply ending_is_reachable|now vm_compute]. Qed.
