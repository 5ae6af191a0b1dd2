(* Runs of one pair of stores, in milliseconds: a first grant, a withdrawal across restarts, and a
   holder that counts on a withdrawn epoch because the promise is no longer than the lease. *)
Require Import ZArith Logs Clocks.

Fixpoint pair_run c p (events : list pair_event) : option store_pair :=
  match events with
  | [] => Some p
  | e :: rest => match pair_step c p e with Some p' => pair_run c p' rest | None => None end
  end.

Lemma pair_run_reaches c events : forall p p', reachable pair_start (pair_step c) p ->
  pair_run c p events = Some p' -> reachable pair_start (pair_step c) p'.
Proof.
  induction events as [|e rest IH]; simpl; intros p p' Reachable Run; [congruence|].
  destruct (pair_step c p e) eqn:Step; [|discriminate]. eauto using by_step.
Qed.

(* Proves a claim about some reachable state by computing the state after the events. *)
Local Ltac after events :=
  eexists; split;
  [apply (pair_run_reaches _ events pair_start); [constructor|vm_compute; reflexivity]|easy].

(* D is 2 s and r is 1%, so P is 2,041 ms. No shorter promise would do. *)
Definition defaults : timing := Timing 2000 2041 99 101.
Lemma defaults_sound : sound defaults.
Proof. reflexivity. Qed.
Example shorter_promise_is_unsound : ~ sound (Timing 2000 2040 99 101).
Proof. discriminate. Qed.

Definition first_grant := [AskSupport; GrantSupport (1, 0%Z); HearGrant (1, 0%Z)].

Example first_grant_counts : exists p, reachable pair_start (pair_step defaults) p /\
  counts defaults p 1 = true /\ lowest_epoch p = 1.
Proof. after first_grant. Qed.

(* The grantor restarts with another clock, waits for P at the fastest rate and withdraws epoch 1.
   The holder restarts too, and gains support at epoch 2. *)
Definition restarts_and_withdrawal := first_grant ++
  [GrantorRestarts 70000; Elapse 2001 2041; EndPromise; PersistLowest 2;
   HolderRestarts 2 500; AskSupport; GrantSupport (2, 500%Z); HearGrant (2, 500%Z)].

Example support_returns_at_a_higher_epoch :
  exists p, reachable pair_start (pair_step defaults) p /\
    counts defaults p 1 = false /\ counts defaults p 2 = true /\ lowest_epoch p = 2.
Proof. after restarts_and_withdrawal. Qed.

(* [S-6] A grantor that has restarted may not withdraw one millisecond earlier. *)
Example restarted_grantor_waits : pair_run defaults pair_start
  (first_grant ++ [GrantorRestarts 70000; Elapse 2001 2040; EndPromise]) = None.
Proof. reflexivity. Qed.

(* With P = D, a fast grantor withdraws while a slow holder has 39 ms left. *)
Example promise_as_long_as_lease_fails : let c := Timing 2000 2000 99 101 in
  exists p, reachable pair_start (pair_step c) p /\ counts c p 1 = true /\ lowest_epoch p = 2.
Proof. after (first_grant ++ [Elapse 1961 2000; EndPromise; PersistLowest 2]). Qed.
