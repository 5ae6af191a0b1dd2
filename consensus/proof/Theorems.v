(* What is proved. The definitions are in spec/, the proofs in lemmas/, and examples/ has runs that
   meet the premises. `first` is any configuration with which a group begins. *)
Require Import SystemSafety.
Require RangeSafety CommitFinishing.

(* These four hold whatever leases and clocks do. *)
Section WithoutClocks.
Variables (first : config) (s : state).
Hypothesis Reached : reachable start (step first) s.

Theorem election_safety : forall t c l c' l',  (* 1. A term is won at most once. *)
  In (t, c, l) (elected (past s)) -> In (t, c', l') (elected (past s)) -> c = c' /\ l = l'.
Proof. exact (one_winner_per_term first s Reached). Qed.

Theorem log_matching : forall n m p q,  (* 2. Logs with the same position are equal up to it. *)
  prefix p (entries (current s n)) -> prefix q (entries (current s m)) ->
  length p = length q -> last_term p = last_term q -> p = q.
Proof. exact (logs_match first s Reached). Qed.

Theorem leader_completeness : forall t p u c l,  (* 3. A winner has all commits of lower terms. *)
  committed s t p -> In (u, c, l) (elected (past s)) -> t < u -> prefix p l.
Proof. exact (leaders_are_complete first s Reached). Qed.

Theorem state_machine_safety :  (* 4. There is one committed log, and all apply it [H-19]. *)
  (forall t p u q, committed s t p -> committed s u q -> prefix p q \/ prefix q p) /\
  forall n, committed s (term (newest (durable (past s) n))) (applied (machines s n)).
Proof. exact (machines_agree first s Reached). Qed.
End WithoutClocks.

Theorem promises_outlast_leases : forall c p e,  (* 5. Nobody counts on a withdrawn epoch. *)
  sound c -> reachable pair_start (pair_step c) p -> counts c p e = true -> lowest_epoch p <= e.
Proof. exact ClockSafety.promises_outlast_leases. Qed.

Section WithClocks.
Variables (first : config) (c : timing) (s : system).
Hypothesis Reached : reachable system_start (system_step first c) s.
Let b := base (leases (group s)).
Let leased a := has_lease first (by_clocks c s) (leases (group s)) a = true.
Let reigns_since a t0 t := reign (leases (group s)) a = Some (t0, t).

Theorem system_obeys_the_log : reachable start (step first) b.  (* So 1 to 4 apply to it. *)
Proof. exact (system_runs_the_log first c s Reached). Qed.

Hypothesis Sound : sound c.
Theorem no_preemption : forall a t0 t u n l,  (* 6. Nobody else has won since the reign began. *)
  reigns_since a t0 t -> leased a -> In (u, n, l) (elected (past b)) -> t0 <= u -> n = a.
Proof. exact (nobody_preempts first c Sound s Reached). Qed.

Theorem lease_disjointness : forall a n, leased a -> leased n -> a = n.  (* 7. *)
Proof. exact (one_lease first c Sound s Reached). Qed.

Theorem linearizable_reads : forall x p,  (* 8. An answer is committed, and misses no commit. *)
  In (x, p) (answers (group s)) ->
  (exists t, committed b t p) /\ forall t n q, In (t, n, q) (before x) -> prefix q p.
Proof. exact (answers_are_fresh first c Sound s Reached). Qed.

Theorem leader_applies_first : forall a t0 t u p,  (* 9. Nobody was ever ahead of it [H-15]. *)
  reigns_since a t0 t -> leased a -> t0 <= last_term (applied (machines b a)) ->
  In (u, p) (published b) -> prefix p (applied (machines b a)).
Proof. exact (holder_is_ahead first c Sound s Reached). Qed.
End WithClocks.

(* The trace checker runs this step function, without clocks. Theorems 7 and 8 hold for it too. *)
Theorem checked_traces_are_safe : forall first s,
  reachable read_start (fun s => read_step first (not_withdrawn (leases s)) s) s ->
  (forall a n, let leased := has_lease first (not_withdrawn (leases s)) (leases s) in
               leased a = true -> leased n = true -> a = n) /\
  forall x p t n q, In (x, p) (answers s) -> In (t, n, q) (before x) -> prefix q p.
Proof. exact accepted_traces_are_fresh. Qed.

Import Ranges Ranges.Ranges RangeSafety.
Section SplitsAndMerges.
Variables (top : nat) (s : state).
Hypothesis Reached : reachable (start top) step s.

Theorem one_range_per_key : forall n r m q k,  (* 10. At most one range serves a key. *)
  serves s n r k = true -> serves s m q k = true -> q = r.
Proof. exact (one_range_serves top s Reached). Qed.

Theorem no_write_is_missed : forall n r k m y q,  (* 11. It sees all that any store ever applied. *)
  serves s n r k = true -> In y (images s m) -> keeps s y q k = true ->
  prefix (rows y k) (rows (now s n) k).
Proof. exact (server_sees_all top s Reached). Qed.

Theorem all_committed_writes : forall n r k,  (* 12. Once current, it has all commits of a key. *)
  serves s n r k = true -> applied (now s n) r = size s r -> rows (now s n) k = written s k.
Proof. exact (current_has_all top s Reached). Qed.

Theorem same_rows_everywhere : forall n x r k,  (* 13. Rows depend on the applied index alone. *)
  In x (images s n) -> keeps s x r k = true ->
  rows x k = history (logs s r (applied x r)) k /\ prefix (rows x k) (written s k).
Proof. exact (rows_are_history top s Reached). Qed.
End SplitsAndMerges.

(* Transactions. `plans` lists any attempts, and `home_key` gives each request id its home. *)
Import Commits Commits.Commits.
Section Transactions.
Variables (plans : list plan) (home_key : nat -> nat) (s : state).
Hypothesis Planned : Forall (well_planned home_key) plans.
Hypothesis Reached : reachable start (step all_rules plans home_key) s.
Let l := plan_of plans.
Let takes_effect a q := (applied s a q \/ locked s a q) /\ ~ undone s a q.

Theorem all_or_none : forall a p q,  (* 14. One write is applied only if none is ever undone. *)
  applied s a p -> q < size (l a) -> takes_effect a q.
Proof. exact (CommitSafety.all_or_none plans home_key Planned s Reached). Qed.

Theorem at_most_once :  (* 15. A request runs as one member of one attempt, or as one command. *)
  (forall a p, length (fates (attempts s a) p) <= 1) /\ (forall r, commands s r <= 1) /\
  forall a p r, applied s a p -> request (l a) p = Some r -> commands s r = 0 /\
    forall b q, applied s b q -> request (l b) q = Some r -> b = a /\ home (l b) q = home (l a) p.
Proof. exact (CommitSafety.at_most_once plans home_key Planned s Reached). Qed.

Theorem reports_are_true : forall a q, q < size (l a) ->  (* 16. A coordinator tells the truth. *)
  (told s a true -> takes_effect a q) /\ (told s a false -> ~ applied s a q).
Proof. exact (CommitSafety.outcomes_are_true plans home_key Planned s Reached). Qed.

Theorem answers_are_true : forall r a,  (* 17. A repeat gets the answer of a commit. *)
  answers s r = OfAttempt a -> exists p, id (l a) p = Some r /\ applied s a p.
Proof. exact (CommitSafety.answers_are_true plans home_key Planned s Reached). Qed.

Theorem finishers_suffice : forall a, a < length plans ->  (* 18. No lock needs its coordinator. *)
  exists t, reachable s (step_without_coordinators all_rules plans home_key) t /\
            forall p, p < size (l a) -> ~ locked t a p.
Proof. exact (fun a H => CommitFinishing.can_finish plans home_key a H s). Qed.
End Transactions.
