(* Runs of one pair of stores, in milliseconds: a first grant, a withdrawal across restarts, and a
   holder that counts on a withdrawn epoch because the promise is no longer than the lease. *)
Require Import ZArith Play Clocks.

(* Proves a claim about some reachable state by computing the state after the events. *)
Local Ltac after c events :=
  exists (ending (pair_step c) pair_start events); split;
  [apply ending_is_reachable|now vm_compute].

(* D is 2 s and r is 1%, so P is 2,041 ms. No shorter promise would do. *)
Definition defaults : timing := Timing 2000 2041 99 101.
Lemma defaults_sound : sound defaults.
Proof. reflexivity. Qed.
Example shorter_promise_is_unsound : ~ sound (Timing 2000 2040 99 101).
Proof. discriminate. Qed.

Definition exchange q := [AskSupport (asked_length q); GrantSupport q; HearGrant q].
Definition first_grant := exchange (Request 1 0 2000).

Example promises_outlast_leases_premises : exists p, reachable pair_start (pair_step defaults) p /\
  counts defaults p 1 = true /\ lowest_epoch p = 1.
Proof. after defaults first_grant. Qed.

(* The grantor restarts with another clock, waits for P at the fastest rate and withdraws epoch 1.
   The holder restarts too, and gains support at epoch 2. *)
Definition restarts_and_withdrawal := first_grant ++
  [GrantorRestarts 70000; Elapse 2001 2041; EndPromise; PersistLowest 2;
   HolderRestarts 2 500] ++ exchange (Request 2 500 2000).

Example support_returns_at_a_higher_epoch :
  exists p, reachable pair_start (pair_step defaults) p /\
    counts defaults p 1 = false /\ counts defaults p 2 = true /\ lowest_epoch p = 2.
Proof. after defaults restarts_and_withdrawal. Qed.

(* [S-6] A grantor that has restarted may not withdraw one millisecond earlier. *)
Example restarted_grantor_waits : play (pair_step defaults) pair_start
  (first_grant ++ [GrantorRestarts 70000; Elapse 2001 2040; EndPromise]) = None.
Proof. reflexivity. Qed.

(* [S-15] A lease of 250 ms may be withdrawn after 256 ms, unless a longer one came before it. *)
Definition short_lease := exchange (Request 1 0 250) ++ [Elapse 251 256; EndPromise].
Example short_lease_ends_soon : play (pair_step defaults) pair_start short_lease <> None.
Proof. discriminate. Qed.
Example promise_never_shrinks :
  play (pair_step defaults) pair_start (first_grant ++ short_lease) = None.
Proof. reflexivity. Qed.

(* With P = D, a fast grantor withdraws while a slow holder has 39 ms left. *)
Example promise_as_long_as_lease_fails : let c := Timing 2000 2000 99 101 in
  exists p, reachable pair_start (pair_step c) p /\ counts c p 1 = true /\ lowest_epoch p = 2.
Proof. intros c. after c (first_grant ++ [Elapse 1961 2000; EndPromise; PersistLowest 2]). Qed.
