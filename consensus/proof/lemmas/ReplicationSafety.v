(* Every step of Replication.v keeps the invariant. Theorems 1 to 4 follow. *)
Require Export ReplicationInvariant.

Section Safety.
Variable first : config.
Notation Formed := (Formed first).
Notation Inv := (Inv first).
Notation HistoryOk := (HistoryOk first).

Lemma grows_refl h : grows h h. Proof. repeat split; auto using incl_refl. Qed.

(* ---- Steps that change a replica, and perhaps the history. *)

Definition changed s h n w role :=
  State (set (replicas s) n (Replica w role)) h (machines s) (commits s) (published s).

Lemma inv_changed s h n w role :
  Inv s -> grows (past s) h -> HistoryOk h -> ReplicaOk first h n (Replica w role) ->
  term (current s n) <= term (newest w) -> prefix (known (machines s n)) (entries (newest w)) ->
  (forall m, m <> n -> durable h m = durable (past s) m) ->
  (forall m a role, m <> n -> RoleOk (past s) m a role -> RoleOk h m a role) ->
  Inv (changed s h n w role).
Proof.
  intros I G H R ? ? D Roles. split; simpl; [easy| | | |apply I].
  - intros m. same_key m n; [easy|]. destruct (replica_ok _ _ I m).
    split; eauto using Line_grows. now rewrite D.
  - intros m. destruct (machine_ok _ _ I m) as [? ? ? ? A].
    assert (committed s (term (newest (durable h m))) (applied (machines s m))).
    { eapply committed_less; [exact A| |auto]. eapply Line_prefix; [apply G|apply H]. }
    unfold current. simpl. same_key m n; split; auto. simpl. lia.
  - intros t c q (? & l & ?)%(commits_ok _ _ I). split; [eauto using Committed_grows|].
    exists l. now apply G.
Qed.
Lemma inv_follower s n : Inv s -> Inv (changed s (past s) n (written (replicas s n)) Follower).
Proof.
  intros I. apply inv_changed; auto using grows_refl; try apply I. split; try apply I. easy.
Qed.
Lemma inv_write s n a role :
  Inv s -> After (elected (past s)) (current s n) a -> Sane first (past s) a ->
  RoleOk (past s) n a role -> prefix (known (machines s n)) (entries a) ->
  Inv (changed s (past s) n (a :: written (replicas s n)) role).
Proof.
  intros I A S R K. apply inv_changed; auto using grows_refl; [apply I| |apply A].
  destruct (replica_ok _ _ I n). split; simpl; auto.
Qed.
(* An append, a pull and a snapshot all replace the log by one that lacks only dead prefixes. *)
Lemma inv_relog s n l (a := current s n) :
  Inv s -> Keeps (elected (past s)) (entries a) l -> Formed (past s) l -> last_term l <= term a ->
  prefix (known (machines s n)) l ->
  Inv (changed s (past s) n (Stored (term a) (vote a) l (promised a) :: written
      (replicas s n)) Follower).
Proof. intros. apply inv_write; try easy. repeat split; auto. Qed.

Lemma inv_elect s n (h := past s) (t := term (current s n)) (l := entries (current s n)) :
  Inv s -> is (replicas s n) = Candidate -> Voted h n t n l ->
  quorum (config_of first l) (voted h t n l) = true ->
  Inv (changed s (History ((t, n, l) :: elected h) (set (led h) t l) (durable h))
               n (written (replicas s n)) Leader).
Proof.
  intros I C Own Q. pose proof (history_ok _ _ I) as H.
  destruct (replica_ok _ _ I n) as [? ? O], (current_sane _ _ I n) as [Wl _].
  rewrite C in O. destruct O as [Lt New]. fold (current s n) h t l in H, Wl, Lt, New.
  (* Whatever a voter held before its vote is in the winner's log, or is dead. *)
  assert (J : justified first h ((t, n, l) :: elected h)).
  { split; [apply H|]. repeat split; eauto using newer_log.
    exists (voted h t n l). split; [easy|]. intros z V%voted_true. split; [easy|].
    destruct V as (b & B & Tb & Vb). intros p (a & A & Ta & P) ?.
    destruct (Line_order _ _ _ _ _ (durable_line _ _ H z) A B) as [(_ & _ & _ & K)|[? _]]; [|lia].
    destruct (K _ _ Vb) as [[]|]; [lia|auto]. }
  (* Nobody has won this term before. *)
  assert (Fresh : forall c b, ~ In (t, c, b) (elected h)).
  { intros c b Old. set (h1 := History ((t, n, l) :: elected h) (led h) (durable h)).
    assert (G : grows h h1) by (repeat split; simpl; auto using incl_refl, incl_tl).
    destruct (common_voter first h1) with (u := t) (c := n) (l := l) (c' := c) (l' := b)
      as (z & V & V'); [| |now left|now right|].
    - apply (justified_grows first h); auto.
    - intros. apply (Formed_grows first h); [easy|apply H].
    - pose proof (one_vote _ h H _ _ _ _ _ _ V V') as [= <- <-]. now apply (New l). }
  assert (Nil : led h t = []) by (destruct (led_elected _ _ H t) as [|(c & b & []%Fresh)]; easy).
  set (h' := History _ _ _).
  assert (G : grows h h').
  { repeat split; simpl; auto using incl_refl, incl_tl. apply set_grows. now rewrite Nil. }
  apply inv_changed; auto; [split|split|apply I|].
  - apply (justified_grows first h); auto.
  - intros u. simpl. same_key u t; [split; [eauto using Formed_grows|lia]|].
    destruct (led_formed _ _ H u). eauto using Formed_grows.
  - intros u. simpl. same_key u t; [eauto|].
    destruct (led_elected _ _ H u) as [|(? & ? & ?)]; eauto.
  - intros u c b [[= <- <- <-]|[]%(elected_led _ _ H)]; [simpl; rewrite set_same; auto|].
    split; [|easy]. eapply prefix_trans; [eassumption|apply G].
  - intros. apply (Line_grows first h); [easy|apply H].
  - eauto using Line_grows.
  - easy.
  - simpl. fold (current s n) t l. rewrite set_same. eauto.
  - intros m a [] Ne; simpl; [easy| |].
    + intros [? N]. split; [easy|]. intros b [|]; [congruence|now apply (N b)].
    + intros (? & b & Old). split; [|eauto]. rewrite set_other; [easy|].
      intros Eq. rewrite Eq in Old. now apply Fresh in Old.
Qed.

Lemma inv_propose s n b (h := past s) (a := current s n) (t := term a) (l := (t, b) :: entries a) :
  Inv s -> is (replicas s n) = Leader ->
  (forall c, b = Members c -> follows (config_of first (entries a)) c = true /\
     length (configs (entries a)) <= length (configs (applied (machines s n)))) ->
  Inv (changed s (History (elected h) (set (led h) t l) (durable h))
               n (Stored t (vote a) l (promised a) :: written (replicas s n)) Leader).
Proof.
  intros I C May. pose proof (history_ok _ _ I) as H. pose proof (machine_ok _ _ I n) as M.
  destruct (replica_ok _ _ I n) as [? ? O], (current_sane _ _ I n) as [Wl Lt].
  rewrite C in O. destruct O as (Led & won_with & Me).
  fold (current s n) h a t in H, Wl, Lt, Led, Me. set (h' := History _ _ _).
  assert (G : grows h h').
  { repeat split; simpl; auto using incl_refl. apply set_grows. rewrite <- Led. unfold l; auto. }
  assert (W : Formed h' l).
  { simpl. rewrite set_same. repeat split; eauto using Formed_grows.
    - exists n, won_with. split; [easy|]. rewrite Led. eapply H, Me.
    - (* The leader has applied the previous configuration, so it is committed. *)
      destruct b as [|c]; [easy|]. destruct (May c eq_refl) as [? All]. split; [easy|].
      exists (applied (machines s n)). split.
      + apply (Committed_grows first h), committed_Committed; auto.
        eapply committed_less;
          [apply (applied_committed _ _ _ _ M)|apply (durable_term _ _ I)|auto].
      + apply prefix_full in All as ->; [auto|]. apply configs_prefix.
        eapply prefix_trans; apply M. }
  apply inv_changed; auto; [split|split|apply prefix_cons, M|].
  - apply (justified_grows first h); auto. apply H.
  - intros u. cbn [led h']. same_key u t; [now split|].
    destruct (led_formed _ _ H u). eauto using Formed_grows.
  - intros u. simpl. same_key u t; [eauto|apply H].
  - intros u c x []%(elected_led _ _ H). split; [|easy]. eapply prefix_trans; [eassumption|apply G].
  - intros. apply (Line_grows first h); [easy|apply H].
  - split; [now split|]. split; [|eauto using Line_grows].
    repeat split; auto. apply Keeps_prefix, prefix_cons, prefix_refl.
  - simpl. auto.
  - simpl. rewrite set_same. eauto.
  - intros m x [] Ne; simpl; [easy|easy|]. intros (? & y & Other). split; [|eauto].
    rewrite set_other; [easy|]. intros Eq. rewrite Eq in Other.
    now destruct (one_leader _ _ H _ _ _ _ _ Other Me).
Qed.

Lemma inv_sync s n a (h := past s) (r := replicas s n) :
  Inv s -> prefix (a :: durable h n) (written r) ->
  Inv (changed s (History (elected h) (led h) (set (durable h) n (a :: durable h n)))
               n (written r) (is r)).
Proof.
  intros I P. pose proof (history_ok _ _ I) as H. destruct (replica_ok _ _ I n) as [L _ O].
  destruct (Line_prefix _ _ _ _ P L) as [La _]. fold h in H. set (h' := History _ _ _).
  assert (G : grows h h') by (repeat split; simpl; auto using incl_refl, set_grows).
  apply inv_changed; auto; [split|split|apply I|intros; now apply set_other].
  - (* The new state is in no lower term than any vote, so it unsettles no election. *)
    apply (justified_grows first h); [easy| |apply H]. intros z u c l t p V (x & X & ? & ?) ?.
    simpl in X. same_key z n; [destruct X as [<-|]|]; [|now exists x..].
    apply (voted_durable_term _ _ I) in V. destruct La as (_ & [? _] & _). fold h in V. lia.
  - intros u. destruct (led_formed _ _ H u). eauto using Formed_grows.
  - apply H.
  - intros u c x [? (y & ? & ?)]%(elected_led _ _ H). split; [easy|]. exists y.
    split; [eapply prefix_in; [apply G|]|]; easy.
  - intros m. apply (Line_grows first h); [easy|]. simpl. same_key m n; [easy|apply H].
  - eauto using Line_grows.
  - simpl. now rewrite set_same.
  - exact O.
Qed.

(* ---- Steps that change a machine. *)

Lemma inv_advance s n m cs ps (s' := State (replicas s) (past s) (set (machines s) n m) cs ps) :
  Inv s -> incl (commits s) cs ->
  (forall t c q, In (t, c, q) cs -> In (t, c, q) (commits s) \/
     Committed first (past s) t q /\ exists l, In (t, c, l) (elected (past s))) ->
  (forall t p, In (t, p) ps -> In (t, p) (published s) \/ committed s t p) ->
  ((forall t p, committed s t p -> committed s' t p) ->
   MachineOk s' m (current s n) (newest (durable (past s) n))) ->
  Inv s'.
Proof.
  intros I More Cs Ps M. assert (Stay : forall t p, committed s t p -> committed s' t p).
  { intros t p [|(u & c & q & ? & ?)]; [now left|right]. exists u, c, q. auto. }
  split; try apply I; simpl.
  - intros z. same_key z n; [now apply M|]. destruct (machine_ok _ _ I z). split; auto.
  - intros t c q [|]%Cs; [now apply I|easy].
  - intros t p [|]%Ps; apply Stay; [now apply I|easy].
Qed.

Lemma inv_step s e s' : Inv s -> step first s e = Some s' -> Inv s'.
Proof.
  intros I S. destruct e as [n e]. pose proof (history_ok _ _ I) as H.
  destruct (current_sane _ _ I n) as [W L], (machine_ok _ _ I n) as [Kc Kt Kh Ak Ac].
  pose proof (role_ok _ _ _ _ (replica_ok _ _ I n)) as Role. fold (current s n) in Role.
  unfold step in S. destruct e as [u|u|c| |b|k|u k|k|k|k|k|p| | |k]; cbv beta iota zeta in S.
  - (* Raise *) passed S. guards.
    apply inv_write; [easy|..]; repeat split; simpl; auto using Keeps_prefix; try lia; easy.
  - (* Stand *) passed S. guards.
    apply inv_write; [easy|..]; repeat split; simpl; auto using Keeps_prefix; try lia.
    + intros ? ? [= <- <-]. auto using Keeps_prefix.
    + intros l [_ V%(voted_term _ _ I)]%(elected_led _ _ H). lia.
  - (* Vote *) destruct (vote _) eqn:?; [easy|]. destruct (find _ _) eqn:F; passed S.
    apply find_some in F as [[[] _]%(Line_in first (past s)) _]; [|apply H].
    apply inv_write; [easy|..]; repeat split; simpl; auto using Keeps_prefix; [easy|].
    intros ? ? [= <- <-]. eauto using Keeps_rank.
  - (* Elect *) passed S. guards. apply inv_elect; auto using voted_true.
  - (* Propose *) destruct (is _) eqn:C; try easy.
    destruct b; passed S; apply inv_propose; try easy. intros ? [= <-]. now guards.
  - (* Accept *) passed S; [now apply inv_follower|]. guards. set (t := term (current s n)) in *.
    destruct (led_formed _ _ H t) as [Wt Lt], (Formed_prefix _ _ _ _ (upto_prefix k _) Wt).
    destruct (led_elected _ _ H t) as [Nil|(c & b & E)];
      [elim Heqb; rewrite Nil; apply prefix_nil|].
    apply inv_relog; auto; [|fold t; lia|].
    + intros p P. destruct (Formed_prefix _ _ _ _ P W). eapply Keeps_copy; eauto; [eapply H, E|lia].
    + destruct (prefix_total (known (machines s n)) (upto k (led (past s) t)) (led (past s) t));
        eauto using leader_holds, committed_Committed. exfalso. eauto using prefix_trans.
  - (* Pull *) passed S. guards.
    destruct (Formed_prefix _ _ _ _ (upto_prefix k _) (proj1 (led_formed _ _ H u))).
    apply inv_relog; eauto using Keeps_rank.
  - (* Install *) destruct (find _ _) as [[u q]|] eqn:F; passed S.
    apply find_some in F as [C%(published_ok _ _ I) ?]. guards.
    apply (committed_less _ _ (term (current s n)) (upto k q)) in C; auto.
    edestruct (Committed_formed first _ H); [apply (committed_Committed _ _ I), C|].
    apply inv_relog; eauto using Keeps_snapshot, committed_Committed.
    destruct (committed_agree _ _ I _ _ _ _ Kc C); [easy|]. exfalso. eauto using prefix_trans.
  - (* Commit *) passed S. guards. destruct Role as (Led & b & E).
    destruct (Formed_settled _ _ _ W) as (q & C & P).
    apply inv_advance; auto using incl_tl, incl_refl.
    + intros ? ? ? [[= <- <- <-]|]; [right|now left]. split; [|eauto].
      eapply com_quorum with (k := entries (current s n)) (q := q); eauto using held_true, com_less;
        rewrite Led; [eapply H, E|auto].
    + intros Stay. split; simpl; auto; [right; do 3 eexists; split; [now left|auto]|].
      apply (prefix_trans _ _ _ Ak). eapply prefix_by_length; eauto. lia.
  - (* Learn *) passed S. apply andb_prop in Heqb as [? ([u q] & C & ?)%existsb_exists]. guards.
    apply (published_ok _ _ I) in C. apply inv_advance; auto using incl_refl.
    intros Stay. split; simpl; eauto using committed_less.
    apply (prefix_trans _ _ _ Ak). eapply prefix_by_length; eauto. lia.
  - (* Apply *) passed S. guards.
    assert (P : prefix (upto k (entries (current s n))) (known (machines s n)))
      by eauto using prefix_by_length.
    apply inv_advance; auto using incl_refl.
    + intros ? ? [[= <- <-]|]; eauto using committed_less.
    + intros Stay. split; simpl; eauto using committed_less.
  - (* Rebind *) passed S. apply inv_write; try easy. repeat split; auto using Keeps_prefix.
  - (* Sync *) passed S. guards.
    edestruct (upto_next (durable (past s) n)) as (a & -> & ?); [apply I|easy|now apply inv_sync].
  - (* Abdicate *) passed S. now apply inv_follower.
  - (* Crash *) passed S. guards. split; try apply I; intros z; unfold current; simpl;
      (same_key z n; [|try apply I]).
    + split; simpl; auto. apply H.
    + split; simpl; auto; apply (committed_less s _ _ _ _ Ac); auto.
    + destruct (machine_ok _ _ I z). now split.
Qed.

Lemma inv_start : Inv start.
Proof. repeat split; simpl; auto with arith; try easy; now left. Qed.

(* ---- The theorems. *)

Variable s : state.
Hypothesis Reached : reachable start (step first) s.

Lemma invariant : Inv s.
Proof. induction Reached; eauto using inv_start, inv_step. Qed.

Lemma one_winner_per_term t c l c' l' :
  In (t, c, l) (elected (past s)) -> In (t, c', l') (elected (past s)) -> c = c' /\ l = l'.
Proof. eapply one_leader, invariant. Qed.

Lemma logs_match n m p q : prefix p (entries (current s n)) -> prefix q (entries (current s m)) ->
  length p = length q -> last_term p = last_term q -> p = q.
Proof.
  intros P Q L T.
  destruct (current_sane _ _ invariant n) as [[A%Formed_led _]%(Formed_prefix _ _ _ _ P) _].
  destruct (current_sane _ _ invariant m) as [[B%Formed_led _]%(Formed_prefix _ _ _ _ Q) _].
  rewrite T in A. apply prefix_full; [eapply prefix_by_length; eauto|]; lia.
Qed.

Lemma leaders_are_complete t p u c l :
  committed s t p -> In (u, c, l) (elected (past s)) -> t < u -> prefix p l.
Proof.
  intros C%(committed_Committed _ _ invariant). eapply later_leader_holds, C. apply invariant.
Qed.

Lemma machines_agree :
  (forall t p u q, committed s t p -> committed s u q -> prefix p q \/ prefix q p) /\
  forall n, committed s (term (newest (durable (past s) n))) (applied (machines s n)).
Proof. split; [apply (committed_agree _ _ invariant)|apply invariant]. Qed.
End Safety.
