(* Promises outlast leases: a holder never counts on an epoch that its grantor has withdrawn.

   The invariant compares two remainders. What is left of a lease on the holder's clock, times
   1 + r, is at most what is left of its promise on the grantor's clock, times 1 - r. It covers
   every grant of the holder's epoch, whether or not the answer has arrived. *)
Require Import ZArith Lia Logs Clocks.

Lemma among_In q l : among q l = true -> In q l.
Proof.
  intros ([e t] & Member & [Epoch%Nat.eqb_eq Sent%Z.eqb_eq]%andb_prop)%existsb_exists.
  destruct q; simpl in *; now subst.
Qed.

Lemma sound_timing c : sound c ->
  (0 < slow_rate c <= fast_rate c /\ lease_time c * fast_rate c <= promise_time c * slow_rate c)%Z.
Proof. unfold sound, is_sound. rewrite !andb_true_iff, Z.ltb_lt, !Z.leb_le. tauto. Qed.

(* Turns the guard of a step that was taken into propositions, and its result into the state. *)
Local Ltac open_guard Step :=
  simpl in Step;
  try match type of Step with (if ?guard then _ else _) = _ =>
    destruct guard eqn:Guard; [|discriminate];
    rewrite ?andb_true_iff, ?Z.leb_le, ?Nat.leb_le, ?Nat.eqb_eq, ?forallb_forall in Guard
  end;
  injection Step as <-.

(* What holds whatever the clocks do. *)
Record pair_order (p : store_pair) : Prop := {
  disk_follows_memory : lowest_epoch p <= lowest_in_memory p;
  requests_are_past : forall e sent, In (e, sent) (requests p) ->
    e <= holder_epoch p /\ (e = holder_epoch p -> (sent <= holder_clock p)%Z);
  grants_were_asked : incl (grants p) (requests p);
  answers_were_granted : forall sent,
    In sent (answered p) -> In (holder_epoch p, sent) (grants p) }.

Lemma pair_order_kept c p event p' :
  sound c -> pair_order p -> pair_step c p event = Some p' -> pair_order p'.
Proof.
  intros [Rates _]%sound_timing [Disk Past Asked Granted] Step.
  destruct p, event; open_guard Step; split; simpl in *; auto with datatypes; try lia.
  - (* Elapse: the holder's clock does not run backwards. *)
    intros e sent Old%Past. assert (0 <= on_holder)%Z by nia. lia.
  - (* AskSupport *) intros e sent [[= <- <-]|Old]; [lia|auto].
  - (* GrantSupport *) apply incl_cons; [now apply among_In|easy].
  - (* HearGrant *) destruct Guard as [[Given%among_In _] <-].
    intros sent [<-|Old]; [now destruct q|auto].
  - (* NewEpoch *) intros x sent Lower%Guard%Nat.ltb_lt. simpl in Lower. lia.
  - (* HolderRestarts *) intros x sent Lower%Guard%Nat.ltb_lt. simpl in Lower. lia.
Qed.

(* Every lease that has not run out is covered by the promise. *)
Definition leases_covered c p := forall sent,
  In (holder_epoch p, sent) (grants p) -> (holder_clock p < sent + lease_time c)%Z ->
  lowest_in_memory p <= holder_epoch p /\
  ((sent + lease_time c - holder_clock p) * fast_rate c <=
   (promised_until p - grantor_clock p) * slow_rate c)%Z.

(* A promise that begins now covers the lease of every request that has been sent. *)
Lemma fresh_promise_covers c sent now start : sound c -> (sent <= now)%Z ->
  ((sent + lease_time c - now) * fast_rate c <= (start + promise_time c - start) * slow_rate c)%Z.
Proof. intros Sound%sound_timing Past. nia. Qed.

Lemma leases_stay_covered c p event p' : sound c -> pair_order p -> leases_covered c p ->
  pair_step c p event = Some p' -> leases_covered c p'.
Proof.
  intros Sound [Disk Past Asked _] Covered Step. destruct (sound_timing c Sound) as [Rates _].
  unfold leases_covered in *.
  destruct p, event; open_guard Step; simpl in *; auto; intros sent Given Running.
  - (* Elapse: the lease shrinks at least as fast as the promise. *)
    assert (0 <= on_holder)%Z by nia. destruct (Covered sent Given); [lia|]. split; [easy|lia].
  - (* GrantSupport: no request has a higher epoch than the holder. *)
    destruct Guard as [Request%among_In _], q as [e t]. split; [now apply (Past e t)|].
    apply fresh_promise_covers; [easy|]. eapply Past; [|reflexivity].
    destruct Given as [<-|Given]; auto.
  - (* EndPromise: nothing is left of the promise, so nothing is left of a lease. *)
    destruct (Covered sent Given Running). nia.
  - (* NewEpoch: nothing was granted at it. *)
    apply Asked, Guard, Nat.ltb_lt in Given. simpl in Given. lia.
  - (* HolderRestarts: likewise. *)
    apply Asked, Guard, Nat.ltb_lt in Given. simpl in Given. lia.
  - (* GrantorRestarts *) destruct (Covered sent Given Running). split; [lia|].
    apply fresh_promise_covers; [easy|]. eapply Past; [|reflexivity]. auto.
Qed.

Lemma pair_invariant c p :
  sound c -> reachable pair_start (pair_step c) p -> pair_order p /\ leases_covered c p.
Proof.
  intros Sound. induction 1 as [|p event p' _ [Order Covered] Step].
  - split; [split|]; easy.
  - eauto using pair_order_kept, leases_stay_covered.
Qed.

Theorem promises_outlast_leases : forall c p e,
  sound c -> reachable pair_start (pair_step c) p -> counts c p e = true -> lowest_epoch p <= e.
Proof.
  intros c p e Sound Reachable [->%Nat.eqb_eq Lease]%andb_prop.
  apply existsb_exists in Lease as (sent & Answered & Running%Z.ltb_lt).
  destruct (pair_invariant c p Sound Reachable) as [[Disk _ _ Granted] Covered].
  destruct (Covered sent); auto. lia.
Qed.

(* What the groups have seen withdrawn stays withdrawn, whatever the timing. *)
Theorem lowest_only_grows : forall c p e p', reachable pair_start (pair_step c) p ->
  pair_step c p e = Some p' -> lowest_epoch p <= lowest_epoch p'.
Proof. intros c [] [] p' _ Step; open_guard Step; simpl; lia. Qed.
