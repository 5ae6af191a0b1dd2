(* Every step of Reads.v keeps an invariant which says that all answers are fresh (theorem 8). *)
Require Export Reads Committers.

Section Safety.
Variable first : config.

Record ReadOk s n x := {
  before_commits : incl (before x) (commits (base s));
  (* The commit index at the arrival covers the replica's own commits. *)
  before_own : forall w q, In (w, n, q) (before x) -> length q <= index x \/ w <= resigned s n;
  (* If a later term had a commit at the arrival, no quorum can ever confirm the read. *)
  before_later : forall w c q, In (w, c, q) (before x) -> asked_in x < w ->
    Deposed first (past (base s)) (asked_in x) (fun z => In z (confirmed x));
  before_cleared : forall t w c q,
    floor x = Some t -> In (w, c, q) (before x) -> w < t \/ length q <= index x }.
Definition Fresh b x p :=
  (exists t, committed b t p) /\ forall w c q, In (w, c, q) (before x) -> prefix q p.
Record ReadInv s := {
  leases_ok : LeaseInv first (leases s);
  committers_ok : CommitInv (base (leases s)) (resigned (leases s));
  reads_ok : forall n r x, reads s n r = Some x -> ReadOk (leases s) n x;
  answers_ok : forall x p, In (x, p) (answers s) -> Fresh (base (leases s)) x p }.

Lemma inv_lease on s e l : ReadInv s -> Honest (leases s) on ->
  lease_step first on (leases s) e = Some l -> ReadInv (ReadState l (reads s) (answers s)).
Proof.
  intros [I C Reads Answers] On S.
  assert (incl (commits (base (leases s))) (commits (base l)) /\ forall t P,
          Deposed first (past (base (leases s))) t P ->
            Deposed first (past (base l)) t P) as [More ?].
  { destruct e as [n e], (lease_step_base _ _ _ _ _ _ S) as [->|(e' & S' & _)];
      [auto using incl_refl|]. split; [eauto using commits_stay|].
    intros t P. eapply Deposed_stays, S'. apply I. }
  split; simpl; eauto using lease_inv_step, commit_inv_lease_step.
  - intros n r x [? Own ? ?]%Reads. split; eauto using incl_tran.
    intros w q ?%Own. pose proof (resigned_grows _ _ _ _ _ n I S). lia.
  - intros x p [[t Done] ?]%Answers. split; [exists t|easy].
    destruct Done as [|(u & c & q & ?%More & ?)]; [now left|right; eauto].
Qed.

Lemma inv_put s n r x : ReadInv s -> ReadOk (leases s) n x ->
  ReadInv (ReadState (leases s) (set (reads s) n (set (reads s n) r (Some x))) (answers s)).
Proof.
  intros I X. split; try apply I. simpl. intros m k y.
  same_key m n; [same_key k r; [now intros [= <-]|]|]; apply I.
Qed.

Lemma read_inv_step on s e s' :
  ReadInv s -> Honest (leases s) on -> read_step first on s e = Some s' -> ReadInv s'.
Proof.
  intros I On S. destruct e as [n e]. pose proof (leases_ok _ I) as L.
  pose proof (base_ok _ _ L) as B. pose proof (history_ok _ _ B) as H.
  unfold read_step in S. destruct e as [e|r|r z|r|r|r k]; cbv beta iota zeta in S.
  - (* Lease *) passed S. eapply inv_lease; eauto.
  - (* Arrive *) passed S. apply inv_put; [easy|]. split; simpl; [easy| | |easy].
    + intros w q. apply I.
    + intros w c q (_ & l & ?)%(commits_ok _ _ B) ?. eapply deposed_by; eauto.
  - (* Confirm *) destruct (reads s n r) as [x|] eqn:X; passed S. guards.
    apply I in X as [? ? Later ?]. apply inv_put; [easy|]. split; simpl; auto.
    intros w c q C ?. eapply Deposed_less, Later; eauto.
    intros y u d l ?%(voted_term _ _ B) ? [<-|]; [lia|easy].
  - (* ClearByLease *) destruct (reign _ _) as [[t0 t]|] eqn:R; [|easy].
    destruct (reads s n r) as [x|] eqn:X; passed S.
    apply I in X as [Before Own ? _]. apply inv_put; [easy|]. split; simpl; auto.
    intros ? w c q [= <-] C.
    destruct (commits_under_lease _ _ _ _ _ _ L On R Heqb _ _ _ (Before _ C)) as [|[-> ?]]; [auto|].
    apply Own in C. lia.
  - (* ClearByRound *) destruct (reign _ _) as [[t0 t]|] eqn:R; [|easy].
    destruct (reads s n r) as [x|] eqn:X; passed S. guards. subst t.
    apply I in X as [Before Own Later _]. apply inv_put; [easy|]. split; simpl; auto.
    apply L in R as [? [l T] _ _ _ _]. intros ? w c q [= <-] C.
    destruct (lt_eq_lt_dec w (asked_in x)) as [[| ->]|]; [now left| |exfalso].
    + destruct (commits_ok _ _ B _ _ _ (Before _ C)) as (_ & l' & U).
      destruct (one_leader _ _ H _ _ _ _ _ U T) as [-> _]. apply Own in C. lia.
    + eapply deposed_has_no_quorum; [exact H|eauto|exact T| |eassumption].
      now intros z (y & ? & ->%Nat.eqb_eq)%existsb_exists.
  - (* Answer *) destruct (reads s n r) as [x|] eqn:X; [|easy].
    destruct (floor x) as [t|] eqn:F; [|easy]. passed S. guards.
    apply I in X as [Before _ _ Cleared].
    split; try apply I. simpl. intros ? ? [[= <- <-]|]; [|now apply I].
    pose proof (committed_less _ _ _ _ _ (applied_committed _ _ _ _ (machine_ok _ _ B n))
                               (le_n _) (upto_prefix k _)).
    split; [eauto|]. intros w c q C. eapply covers; eauto.
    destruct (Cleared _ _ _ _ F C) as [Earlier|]; [|lia].
    match goal with G : _ || _ = true |- _ =>
      apply orb_prop in G as [|([[u a] l] & Won & ?)%existsb_exists] end; guards; [lia|subst u].
    destruct (commits_ok _ _ B _ _ _ (Before _ C)) as [Q _].
    assert (prefix q l) as ?%prefix_length by (eapply later_leader_holds; eauto). lia.
Qed.

Lemma read_inv_start : ReadInv read_start.
Proof. split; try easy; [apply lease_inv_start|]. split; simpl; try easy; now repeat left. Qed.

(* The trace checker runs this function. So the invariant holds along every trace that it
   accepts. *)
Definition checker_step s := read_step first (not_withdrawn (leases s)) s.
Lemma accepted_traces_are_safe s : reachable read_start checker_step s -> ReadInv s.
Proof.
  induction 1; [apply read_inv_start|]. eapply read_inv_step; eauto. now intros z a k ?%Nat.leb_le.
Qed.
Lemma accepted_traces_are_fresh s : reachable read_start checker_step s ->
  (forall a n, let leased := has_lease first (not_withdrawn (leases s)) (leases s) in
               leased a = true -> leased n = true -> a = n) /\
  forall x p t n q, In (x, p) (answers s) -> In (t, n, q) (before x) -> prefix q p.
Proof.
  intros I%accepted_traces_are_safe. split; [|intros x p t n q [_ F]%I; apply F].
  intros a n. apply leases_are_disjoint; [apply I|now intros z y k ?%Nat.leb_le].
Qed.
End Safety.
