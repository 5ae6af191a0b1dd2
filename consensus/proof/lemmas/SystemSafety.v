(* Theorem 5 makes the clocks of System.v an honest judge of support. So the invariants of leases
   and reads hold in the whole system. *)
Require Export System ReadSafety ClockSafety.

Section Safety.
Variables (first : config) (c : timing).
Hypothesis Sound : sound c.

(* Each pair of stores runs by its own rules, and the group sees its lowest epoch. *)
Definition Joined s := forall z a, reachable pair_start (pair_step c) (pairs s z a) /\
  lowest (leases (group s)) z a = lowest_epoch (pairs s z a).

Lemma clocks_are_honest s : Joined s -> Honest (leases (group s)) (by_clocks c s).
Proof. intros J z a e. destruct (J z a) as [? ->]. now apply promises_outlast_leases. Qed.

Lemma lowest_step on g n e g' : read_step first on g (n, e) = Some g' ->
  lowest (leases g') = match e with
    | Lease (Withdraw a k) => set (lowest (leases g)) n (set (lowest (leases g) n) a k)
    | _ => lowest (leases g)
    end.
Proof.
  intros S. unfold read_step, lease_step in S. now destruct e as [[]| | | | |]; passed S.
Qed.

(* Every step of the system is a step of the group, with the clocks as the judge of support. *)
Lemma system_step_group s e s' : system_step first c s e = Some s' ->
  (Joined s -> Joined s') /\
    exists e, read_step first (by_clocks c s) (group s) e = Some (group s').
Proof.
  intros S. unfold system_step in S. destruct e as [n e|z a e]; passed S; (split; [|eauto]);
    match goal with R : read_step _ _ _ _ = _ |- _ => apply lowest_step in R end;
    intros J y x; simpl; match goal with R : lowest _ = _ |- _ => rewrite R end; try apply J.
  same_key y z; [same_key x a|]; try apply J. split; [|easy]. eapply by_step; [apply J|eassumption].
Qed.

(* The theorems without clocks hold for the system too, whatever its timing. *)
Lemma system_runs_the_log s : reachable system_start (system_step first c) s ->
  reachable start (step first) (base (leases (group s))).
Proof.
  induction 1 as [|s e s' _ IH [_ [[n x] S]]%system_step_group]; [constructor|].
  unfold read_step in S. revert S. generalize (group s'). intros g S. destruct x; passed S; auto.
  simpl. edestruct lease_step_base as [->|(? & ? & _)]; eauto using by_step.
Qed.

Lemma system_invariant s :
  reachable system_start (system_step first c) s -> Joined s /\ ReadInv first (group s).
Proof.
  induction 1 as [|s1 e s2 _ [J I] [? [? ?]]%system_step_group].
  - split; [split; constructor|apply read_inv_start].
  - eauto using read_inv_step, clocks_are_honest.
Qed.

Variable s : system.
Hypothesis Reached : reachable system_start (system_step first c) s.
Let l := leases (group s).
Let I := proj2 (system_invariant _ Reached).
Let On := clocks_are_honest _ (proj1 (system_invariant _ Reached)).

Lemma nobody_preempts a t0 t u b won_with : reign l a = Some (t0, t) ->
  has_lease first (by_clocks c s) l a = true ->
  In (u, b, won_with) (elected (past (base l))) -> t0 <= u -> b = a.
Proof. apply lease_is_not_preempted; [apply I|exact On]. Qed.

Lemma one_lease a b :
  has_lease first (by_clocks c s) l a = true -> has_lease first (by_clocks c s) l b = true -> a = b.
Proof. apply leases_are_disjoint; [apply I|exact On]. Qed.

Lemma answers_are_fresh x p : In (x, p) (answers (group s)) ->
  (exists t, committed (base l) t p) /\ forall t n q, In (t, n, q) (before x) -> prefix q p.
Proof. apply I. Qed.

Lemma holder_is_ahead a t0 t u p : reign l a = Some (t0, t) ->
  has_lease first (by_clocks c s) l a = true -> t0 <= last_term (applied (machines (base l) a)) ->
  In (u, p) (published (base l)) -> prefix p (applied (machines (base l) a)).
Proof. intros R Has. apply (holder_has_applied_all _ _ _ _ _ _ (leases_ok _ _ I) On R Has), I. Qed.
End Safety.
