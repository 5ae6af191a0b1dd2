(* Runs of Ranges.v over the keys 0 to 9, which watch the key 7. One run meets the premises of all
   theorems on ranges. Each of the others takes one step that a guard refuses, and breaks one. *)
Require Import RangeSafety.

(* A plain move is a step. A forced one is taken only if `allowed` refuses it. *)
Inductive move := Plain (a : action) | Forced (a : action).
Definition take s m :=
  match m with Plain a => step s a | Forced a => need negb (allowed s a); effect s a end.
Fixpoint run s moves := match moves with
  | [] => Some s
  | m :: rest => match take s m with Some t => run t rest | None => None end
  end.
Definition ends (moves : list move) (P : state -> Prop) :=
  match run (start 10) moves with Some s => P s | None => False end.

Lemma plain_reachable actions : forall s t, reachable (start 10) step s ->
  run s (map Plain actions) = Some t -> reachable (start 10) step t.
Proof.
  induction actions as [|a rest IH]; simpl; intros s t R H; [congruence|].
  destruct (step s a) as [u|] eqn:S; [|discriminate]. eauto using by_step.
Qed.

Definition applies n r count := repeat (Apply n r) count.
(* The range 0 splits at 5. Its child 1 takes a write, and is frozen for a merge. *)
Definition divided := [Commit 0 1 (Put 7 1); Commit 0 1 (Split 5 1)] ++ applies 0 0 2 ++
  applies 1 0 2 ++ [Commit 1 1 (Put 7 2); Apply 1 1].
Definition frozen := divided ++ [Commit 0 3 (Begin 1 1); Commit 1 2 (Freeze 0); Vouch 0 4 1 3].
Definition given_up := frozen ++ [Commit 0 4 Abandon; Commit 1 3 (Thaw 0 2)] ++ applies 1 1 2 ++
  [Commit 0 5 (End 1 2); Commit 1 4 (Put 7 3); Apply 1 1].
(* A second attempt succeeds. The store 1 then crashes, and the store 2 takes a snapshot. *)
Definition merged := given_up ++
  [Commit 0 6 (Begin 1 4); Commit 1 5 (Freeze 0); Vouch 0 7 1 6; Commit 0 7 (Merge 1 6)] ++
  applies 0 1 5 ++ applies 0 0 5 ++ [Commit 0 8 (Put 7 4); Apply 0 0; Crash 1 3; Install 2 0 0 0].

(* The child serves. The store 2 has the key in the parent still, and only the lease stops it. *)
Example after_the_split : ends (map Plain divided) (fun s =>
  serves s 1 1 7 = true /\ rows (now s 1) 7 = [2; 1] /\
  keeps s (now s 2) 0 7 = true /\ serves s 2 0 7 = false).
Proof. vm_compute. auto. Qed.

Example after_giving_up : ends (map Plain given_up) (fun s =>
  serves s 1 1 7 = true /\ rows (now s 1) 7 = [3; 2; 1] /\
  step s (Commit 0 4 (Merge 1 3)) = None /\ step s (Commit 1 2 (Freeze 0)) = None).
Proof. vm_compute. auto. Qed.

(* The merged range serves. The store 1 still has the key in the absorbed range. *)
Example after_the_merge : ends (map Plain merged) (fun s =>
  serves s 0 0 7 = true /\ serves s 2 0 7 = true /\ applied (now s 0) 0 = size s 0 /\
  rows (now s 0) 7 = [4; 3; 2; 1] /\ keeps s (now s 1) 1 7 = true /\ rows (now s 1) 7 = [2; 1] /\
  length (images s 1) = 8).
Proof. vm_compute. repeat split. Qed.

(* Ending in a reachable state with a property proves that such a state exists. *)
Definition possible (P : state -> Prop) := exists s, reachable (start 10) step s /\ P s.
Lemma after_merged P : ends (map Plain merged) P -> possible P.
Proof.
  generalize merged. intros story. unfold ends. destruct (run _ _) as [s|] eqn:Run; [|easy].
  exists s. eauto using plain_reachable, at_start.
Qed.
Example one_range_per_key_premises :
  possible (fun s => serves s 0 0 7 = true /\ serves s 2 0 7 = true).
Proof. apply after_merged. now vm_compute. Qed.
Example no_write_is_missed_premises : possible (fun s =>
  serves s 0 0 7 = true /\ existsb (fun y => keeps s y 1 7) (images s 1) = true).
Proof. apply after_merged. now vm_compute. Qed.
Example all_committed_writes_premises : possible (fun s =>
  serves s 0 0 7 = true /\ applied (now s 0) 0 = size s 0 /\ written s 7 = [4; 3; 2; 1]).
Proof. apply after_merged. now vm_compute. Qed.
Example same_rows_everywhere_premises :
  possible (fun s => existsb (fun x => keeps s x 0 7) (images s 2) = true).
Proof. apply after_merged. now vm_compute. Qed.

Definition forcing before a after := map Plain before ++ Forced a :: map Plain after.
(* The store 0 serves the key in the range 0, and the store 1 in the range q. *)
Definition two_serve q s := serves s 0 0 7 = true /\ serves s 1 q 7 = true.

(* [R-4] The right range must not thaw by itself, as after a timeout. *)
Example thaw_needs_abandon : ends (forcing (frozen ++ [Commit 0 4 (Merge 1 3)])
  (Commit 1 3 (Thaw 0 2)) (applies 0 1 2 ++ applies 0 0 2 ++ applies 1 1 2)) (two_serve 1).
Proof. vm_compute. auto. Qed.

(* [R-4] If the note ends before the thaw, a late thaw meets the next attempt. *)
Example end_needs_thaw : ends (forcing (frozen ++ [Commit 0 4 Abandon]) (Commit 0 5 (End 1 2))
  ([Commit 0 6 (Begin 1 1); Vouch 0 7 1 3; Commit 0 7 (Merge 1 3); Commit 1 3 (Thaw 0 2)] ++
   applies 0 1 2 ++ applies 0 0 5 ++ applies 1 1 2)) (two_serve 1).
Proof. vm_compute. auto. Qed.

(* [R-4] A store that absorbs a replica which lags loses a write. *)
Example merge_needs_own_freeze :
  ends (forcing (frozen ++ [Commit 0 4 (Merge 1 3); Apply 0 0]) (Apply 0 0) [])
       (fun s => two_serve 1 s /\ rows (now s 0) 7 = [1] /\ rows (now s 1) 7 = [2; 1]).
Proof. vm_compute. auto. Qed.

(* [R-1] A write from before the split must not be executed after it. *)
Example command_needs_generation : ends (forcing divided (Commit 0 1 (Put 7 9)) [])
  (fun s => serves s 1 1 7 = true /\ applied (now s 1) 1 = size s 1 /\
            rows (now s 1) 7 = [2; 1] /\ written s 7 = [9; 2; 1]).
Proof. vm_compute. auto. Qed.

(* A leader that has not applied the thaw yet must not vouch for the freeze before it. *)
Example vouching_needs_current_leader :
  ends (forcing (given_up ++ [Commit 0 6 (Begin 1 1)]) (Vouch 0 7 1 3)
                (Commit 0 7 (Merge 1 3) :: applies 0 1 2 ++ applies 0 0 5)) (two_serve 1).
Proof. vm_compute. auto. Qed.

(* A range that has split where it had merged must not absorb its former neighbour again. *)
Example begin_needs_unabsorbed : ends (forcing
  (frozen ++ [Commit 0 4 (Merge 1 3); Commit 0 5 (Split 5 2); Apply 1 1] ++ applies 1 0 3 ++
   applies 0 1 2 ++ [Install 0 0 1 0])
  (Commit 0 6 (Begin 1 1)) ([Vouch 0 7 1 3; Commit 0 7 (Merge 1 3)] ++ applies 0 0 2))
  (two_serve 2).
Proof. vm_compute. auto. Qed.
