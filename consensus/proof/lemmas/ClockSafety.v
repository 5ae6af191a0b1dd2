(* Promises outlast leases: a holder never counts on an epoch that its grantor has withdrawn.

   The invariant compares two remainders. What is left of a lease on the holder's clock, times
   1 + r, is at most what is left of its promise on the grantor's clock, times 1 - r. It covers
   every grant of the holder's epoch, whether or not the answer has arrived. *)
Require Import ZArith Lia Logs Clocks.

Lemma among_In q l : among q l = true -> In q l.
Proof.
  intros (x & Member & Same)%existsb_exists.
  rewrite !andb_true_iff, Nat.eqb_eq, !Z.eqb_eq in Same. destruct Same as [[? ?] ?], x, q.
  simpl in *; now subst.
Qed.

Lemma sound_timing c : sound c ->
  (0 < slow_rate c <= fast_rate c /\ lease_time c * fast_rate c <= promise_time c * slow_rate c)%Z.
Proof. unfold sound, is_sound. rewrite !andb_true_iff, Z.ltb_lt, !Z.leb_le. tauto. Qed.

(* Turns the guard of a step that was taken into propositions, and its result into the state. *)
Local Ltac open_guard Step :=
  simpl in Step;
  try match type of Step with (if ?guard then _ else _) = _ =>
    destruct guard eqn:Guard; [|discriminate];
    rewrite ?andb_true_iff, ?Z.leb_le, ?Z.ltb_lt, ?Nat.leb_le, ?Nat.eqb_eq, ?forallb_forall in Guard
  end;
  injection Step as <-.

(* What holds whatever the clocks do. *)
Record pair_order c (p : store_pair) : Prop := {
  disk_follows_memory : lowest_epoch p <= lowest_in_memory p;
  requests_are_past : forall q, In q (requests p) ->
    asked_epoch q <= holder_epoch p /\ (0 < asked_length q <= lease_time c)%Z /\
    (asked_epoch q = holder_epoch p -> (asked_at q <= holder_clock p)%Z);
  grants_were_asked : incl (grants p) (requests p);
  answers_were_granted : forall q,
    In q (answered p) -> In q (grants p) /\ asked_epoch q = holder_epoch p }.

Lemma pair_order_kept c p event p' :
  sound c -> pair_order c p -> pair_step c p event = Some p' -> pair_order c p'.
Proof.
  intros [Rates _]%sound_timing [Disk Past Asked Granted] Step.
  destruct p, event; open_guard Step; split; simpl in *; auto with datatypes; try lia.
  - (* Elapse: the holder's clock does not run backwards. *)
    intros q Old%Past. assert (0 <= on_holder)%Z by nia. lia.
  - (* AskSupport *) intros q [<-|Old]; [simpl; lia|auto].
  - (* GrantSupport *) apply incl_cons; [now apply among_In|easy].
  - intros x Old%Granted. tauto.
  - (* HearGrant *) destruct Guard as [[Given%among_In _] Epoch]. intros x [<-|Old]; auto.
  - (* NewEpoch *) intros q Old. specialize (Past q Old). apply Guard, Nat.ltb_lt in Old. lia.
  - (* HolderRestarts *) intros q Old. specialize (Past q Old). apply Guard, Nat.ltb_lt in Old. lia.
Qed.

(* Every lease that has not run out is covered by the promise. *)
Definition leases_covered c p := forall q,
  In q (grants p) -> asked_epoch q = holder_epoch p -> (holder_clock p < lease_end q)%Z ->
  lowest_in_memory p <= holder_epoch p /\
  ((lease_end q - holder_clock p) * fast_rate c <=
   (promised_until p - grantor_clock p) * slow_rate c)%Z.

Lemma promise_covers_length c length : sound c -> (0 < length <= lease_time c)%Z ->
  (length * fast_rate c <= promise_for c length * slow_rate c)%Z.
Proof.
  intros [Rates Longest]%sound_timing Length.
  assert (length * promise_time c <= promise_for c length * lease_time c)%Z as Rounded.
  { pose proof (Z.mul_div_le (- (length * promise_time c)) (lease_time c)).
    unfold promise_for. lia. }
  apply (Z.mul_le_mono_pos_r _ _ (lease_time c)); [lia|].
  transitivity (length * promise_time c * slow_rate c)%Z; nia.
Qed.

Local Lemma covered_with_room (lease lease' promise promise' fast slow : Z) :
  (lease * fast <= promise * slow -> 0 < slow <= fast -> lease' <= lease -> promise <= promise' ->
   lease' * fast <= promise' * slow)%Z.
Proof. nia. Qed.

Lemma leases_stay_covered c p event p' : sound c -> pair_order c p -> leases_covered c p ->
  pair_step c p event = Some p' -> leases_covered c p'.
Proof.
  intros Sound [Disk Past Asked _] Covered Step. destruct (sound_timing c Sound) as [Rates Longest].
  unfold leases_covered, lease_end in *.
  destruct p, event; open_guard Step; simpl in *; auto; intros x Given Epoch Running.
  - (* Elapse: the lease shrinks at least as fast as the promise. *)
    assert (0 <= on_holder)%Z by nia. destruct (Covered x Given Epoch); [lia|]. split; [easy|lia].
  - (* GrantSupport: the new lease gets its promise, and the others keep theirs. *)
    destruct Guard as [(Lower & Length & Sent)%among_In%Past _]. split; [easy|].
    destruct Given as [<-|Given].
    + eapply covered_with_room; [exact (promise_covers_length c _ Sound Length)|lia..].
    + eapply covered_with_room; [now apply (Covered x)|lia..].
  - (* EndPromise: nothing is left of the promise, so nothing is left of a lease. *)
    destruct (Covered x Given Epoch Running). nia.
  - (* NewEpoch: nothing was granted at it. *)
    apply Asked, Guard, Nat.ltb_lt in Given. lia.
  - (* HolderRestarts: likewise. *)
    apply Asked, Guard, Nat.ltb_lt in Given. lia.
  - (* GrantorRestarts: P covers every lease, because none is longer than D. *)
    destruct (Covered x Given Epoch Running). split; [lia|]. apply Asked, Past in Given.
    eapply covered_with_room; [exact Longest|lia..].
Qed.

Lemma pair_invariant c p :
  sound c -> reachable pair_start (pair_step c) p -> pair_order c p /\ leases_covered c p.
Proof.
  intros Sound. induction 1 as [|p event p' _ [Order Covered] Step].
  - split; [split|]; easy.
  - eauto using pair_order_kept, leases_stay_covered.
Qed.

Theorem promises_outlast_leases : forall c p e,
  sound c -> reachable pair_start (pair_step c) p -> counts c p e = true -> lowest_epoch p <= e.
Proof.
  intros c p e Sound Reachable [->%Nat.eqb_eq Lease]%andb_prop.
  apply existsb_exists in Lease as (q & Answered & Running%Z.ltb_lt).
  destruct (pair_invariant c p Sound Reachable) as [[Disk _ _ Granted] Covered].
  destruct (Granted q Answered), (Covered q); auto. lia.
Qed.

(* What the groups have seen withdrawn stays withdrawn, whatever the timing. *)
Theorem lowest_only_grows : forall c p e p', reachable pair_start (pair_step c) p ->
  pair_step c p e = Some p' -> lowest_epoch p <= lowest_epoch p'.
Proof. intros c [] [] p' _ Step; open_guard Step; simpl; lia. Qed.
