(* Every step of Leases.v keeps the invariant of LeaseInvariant.v. *)
Require Export LeaseInvariant.

Section Safety.
Variable first : config.
Notation LeaseInv := (LeaseInv first).
Notation Reign := (Reign first).
Notation E b := (elected (past b)).

Definition moved s b reigns := LeaseState b reigns (resigned s) (lowest s).

(* What is over or has ended stays so. *)
Definition Later s s' :=
  (forall a t, Over s a t -> Over s' a t) /\ forall z a, lowest s z a <= lowest s' z a.
Lemma Ended_later s s' z a t e : Later s s' -> Ended s z a t e -> Ended s' z a t e.
Proof. intros [O L] [|]; [left; specialize (L z a); lia|right; auto]. Qed.
Lemma Faithful_later s s' z w : Later s s' -> Faithful s z w -> Faithful s' z w.
Proof.
  intros L (R & T & U). split; [intros; now apply L, R|split; [easy|]].
  intros x a t e X B. destruct (U _ _ _ _ X B); [left; eauto using Ended_later|now right].
Qed.

(* The replica n may replace its promise by p. *)
Definition MayPromise s n p := let x := current (base s) n in
  (forall a t, t <= released p -> Over s a t) /\
  (forall a t e, binding (promised x) = Some (a, t, e) -> Upholds s n p a t e) /\
  forall a t e, binding p = Some (a, t, e) -> binding (promised x) = Some (a, t, e) \/
    t = term x /\ e = lowest s n a /\ exists l, In (t, a, l) (E (base s)).

(* ---- Steps that move the log layer. *)

Section LogStep.
Variables (s : lease_state) (n : node) (e : action) (b : state).
Hypothesis I : LeaseInv s.
Hypothesis S : step first (base s) (n, e) = Some b.
Hypothesis Promises : forall p, e = Rebind p -> MayPromise s n p.
Let B := base_ok _ _ I.
Let B' := inv_step _ _ _ _ B S.

Lemma new_binding z a t x : Bound b z a t x -> Bound (base s) z a t x \/
  (exists p, e = Rebind p) /\ t = term (current (base s) z) /\ x = lowest s z a /\
  exists l, In (t, a, l) (E (base s)).
Proof.
  intros [|(-> & p & Eq & [|]%(Promises _ Eq))]%(Bound_step _ _ _ _ _ _ _ _ _ B S);
    eauto using Bound_current.
Qed.
Lemma new_election u c l : In (u, c, l) (E b) ->
  In (u, c, l) (E (base s)) \/ e = Elect /\ c = n /\ l = entries (current (base s) c).
Proof.
  pose proof (step_elected _ _ _ _ _ S) as H. destruct e; try (rewrite H; now auto).
  destruct H as [_ ->]. intros [[= <- <- <-]|]; auto.
Qed.

Lemma reign_stays reigns a t0 t : Reign s a t0 t ->
  (a = n -> e <> Elect /\ forall c, e <> Vote c) -> Reign (moved s b reigns) a t0 t.
Proof.
  intros R Quiet.
  assert (Own : forall u, t0 <= u <= t -> Owned first b a u)
    by (intros; eapply Owned_stays, R; eauto).
  (* Whoever has voted in a later term cannot be bound within the reign any more. *)
  assert (Less : forall z u c, Cast (base s) z u c -> t < u ->
                 Countable (moved s b reigns) a t0 t z -> Countable s a t0 t z).
  { intros z u c ?%(Cast_term first) ? [|(v & x & [|]%new_binding & ?)];
      [now left|right; eauto|lia|easy]. }
  split; simpl; auto.
  - apply R.
  - destruct (reign_won _ _ _ _ _ R). eauto using elected_stays.
  - intros u l [|(? & []%Quiet & _)]%new_election; [eapply R; eauto|easy].
  - intros u c [|(Eq & _ & [V|[]])]%(Cast_step _ _ _ _ _ _ _ _ B S); [now apply R| |congruence].
    now apply Quiet in V.
  - destruct (Foreign_dec (base s) a t0) as [D%R|N].
    + intros _. eapply Deposed_stays; [exact B|exact S|]. eapply Deposed_less, D.
      eauto using Voted_Cast.
    + (* This step is the first foreign election. Its voters are not loyal, so they do not count. *)
      intros (u & c & l & U & ? & Ne).
      destruct (le_lt_dec u t); [destruct Ne; eapply Owned_elected; eauto|].
      destruct (new_election _ _ _ U) as [|(Eq & _ & L)]; [destruct N; exists u, c, l; auto|].
      destruct (elected_ok _ _ (history_ok _ _ B') _ _ _ U) as (_ & _ & f & Q & F).
      exists u, c, l, f.
      split; [easy|]. split; [split; [|easy]|split; [easy|]].
      * eapply undisturbed; eauto. rewrite L. apply (current_sane _ _ B).
      * intros z V%F. split; [easy|]. intros C. apply Ne.
        apply (Voted_Cast _ _ _ _ _ _ B'), (Cast_step _ _ _ _ _ _ _ _ B S) in V
          as [|(_ & _ & [|[]])]; [|congruence..]. eapply loyal; eauto.
Qed.

Lemma faithful_stays z w : prefix w (line b z) -> Faithful s z w.
Proof.
  intros P. destruct (step_line _ _ _ _ _ z B S) as [|(-> & y & Eq & O & T & _)];
    [apply I; eauto using prefix_trans|].
  rewrite Eq in P. apply prefix_inv in P as [->|]; [|now apply I].
  destruct (line_faithful _ _ I n _ (prefix_refl _)) as (Rel & Term & Up).
  change (newest (line (base s) n)) with (current (base s) n) in *.
  assert (May : MayPromise s n (promised y)).
  { rewrite O. destruct e; auto; (split; [easy|split; [right|]; eauto]). }
  destruct May as (? & Keep & New). split; [easy|split]; simpl.
  - intros a t x [?%Term|]%New; lia.
  - intros x a t k [<-|X] Bx; [right; eauto|].
    destruct (Up _ _ _ _ X Bx) as [|(t1 & k1 & [|(t2 & k2 & ? & ?)]%Keep & ? & ?)];
      [now left|left; eauto using Ended_le|right]. exists t2, k2. split; [easy|lia].
Qed.

Lemma inv_log_step reigns :
  (forall c u, e = Vote c \/ e = Stand u /\ c = n -> may_vote s n c = true) ->
  (forall a t0 t, reigns a = Some (t0, t) -> Reign (moved s b reigns) a t0 t) ->
  (forall a, reigns a = None -> reign s a = None /\ (a = n -> e <> Elect)) ->
  LeaseInv (moved s b reigns).
Proof.
  intros May Reigns Idle.
  assert (L : Later s (moved s b reigns)).
  { split; [|easy]. intros a t [|]; [now left|right; eauto using Foreign_stays]. }
  split; simpl; auto.
  - intros a. destruct (resigned_won _ _ I a) as [|[]]; eauto using elected_stays.
  - intros. eapply Faithful_later, faithful_stays; eauto.
  - intros z a t x [(? & ? & ?)%(bound_ok _ _ I)|(_ & _ & -> & ? & ?)]%new_binding;
      eauto using elected_stays.
  - intros z a t x u c A%new_binding C%(Cast_step _ _ _ _ _ _ _ _ B S) ? ?.
    apply (Ended_later s); [easy|]. destruct A as [A|([] & ? & _)], C as [C|(-> & _ & C)].
    + eapply I; eauto.
    + eapply may_vote_ended; eauto.
    + apply (Cast_term first) in C; [lia|easy].
    + destruct C as [|[]]; congruence.
  - intros a u l [? No]%Idle [|(? & ?%No & _)]%new_election; [|easy].
    eapply idle_resigned; eauto.
Qed.
End LogStep.

Lemma inv_promise s n p b : LeaseInv s -> step first (base s) (n, Rebind p) = Some b ->
  MayPromise s n p -> LeaseInv (moved s b (reign s)).
Proof.
  intros I S May. assert (forall q, Rebind p = Rebind q -> MayPromise s n q) by now intros ? [= <-].
  eapply inv_log_step; eauto; [now intros ? ? [|[]]| |easy].
  intros a t0 t ?%I. eapply reign_stays; eauto. easy.
Qed.

(* An election begins a reign, or extends one by [H-12]. *)
Lemma inv_win on s n b t0 (t' := term (current (base s) n)) (l := entries (current (base s) n)) :
  LeaseInv s -> Honest s on -> step first (base s) (n, Elect) = Some b ->
  t0 = t' \/ (exists t, reign s n = Some (t0, t) /\ has_lease first on s n = true /\
    quorum (config_of first l)
           (fun z => counted on s n t0 t z && voted (past (base s)) t' n l z) = true) ->
  LeaseInv (moved s b (set (reign s) n (Some (t0, t')))).
Proof.
  intros I On S How. pose proof (base_ok _ _ I) as B. pose proof (inv_step _ _ _ _ B S) as B'.
  pose proof (history_ok _ _ B') as H'.
  apply (inv_log_step s n Elect); try easy; [now intros ? ? [|[]]| |intros a; now same_key a n].
  intros a x y. same_key a n; [intros [= <- <-]|intros ?%I; now apply (reign_stays s n Elect)].
  destruct (step_elected _ _ _ _ _ S) as (C & Eb). fold t' l in Eb.
  pose proof (role_ok _ _ _ _ (replica_ok _ _ B n)) as O. rewrite C in O.
  destruct O as [Pos Fresh]. fold (current (base s) n) t' l in Pos, Fresh.
  assert (Me : In (t', n, l) (E b)) by (rewrite Eb; now left).
  assert (Back : forall z u c, Cast b z u c -> Cast (base s) z u c)
    by (now intros z u c [|(_ & _ & [|[]])]%(Cast_step _ _ _ _ _ _ _ _ B S)).
  assert (Top : forall u c, Cast b n u c -> u <= t') by (intros; eapply Cast_term; eauto).
  assert (Older : forall u x, In (u, n, x) (E (base s)) -> u < t').
  { intros u x U. assert (u <> t') by (intros ->; now apply (Fresh x)).
    apply (history_ok _ _ B) in U as [_ V%(voted_term _ _ B)]. fold t' in V. lia. }
  assert (Newest : forall u x, In (u, n, x) (E b) -> u <= t')
    by (rewrite Eb; intros u x [[=]|?%Older]; lia).
  assert (Self : forall u c, Cast b n u c -> t' < u -> c = n) by (intros u c ?%Top; lia).
  destruct How as [->|(t & R & Has & Q)].
  - (* A new reign may be late: others may have won higher terms. Nobody is bound to it yet. *)
    split; simpl; eauto.
    + destruct (resigned_won _ _ I n) as [|[? ?%Older]]; lia.
    + intros u ?. replace u with t' by lia. left; eauto.
    + intros (u & c & x & U & ? & Ne). eapply (deposed_by _ _ H'); [|exact U|].
      * intros z v c1 l1 V ? [->|(w & e & Bd & ?)];
          [apply (Voted_Cast first), Top in V; [lia|easy]|].
        apply (Bound_step _ _ _ _ _ _ _ _ _ B S) in Bd
          as [(_ & ? & ?%Older)%(bound_ok _ _ I)|(_ & ? & ? & _)]; [lia|easy].
      * destruct (Nat.eq_dec u t') as [->|]; [|lia].
        now destruct (one_leader _ _ H' _ _ _ _ _ U Me).
  - (* The voters that the lease counts are loyal, so they own the terms in between. *)
    pose proof (lease_undisturbed _ _ I _ On _ _ _ R Has) as N. apply I in R.
    pose proof (reign_order _ _ _ _ _ R). destruct (reign_won _ _ _ _ _ R) as [? ?%Older].
    split; simpl; eauto; [lia| |].
    + intros u ?. destruct (le_lt_dec u t); [eapply Owned_stays, R; eauto; lia|].
      destruct (Nat.eq_dec u t') as [->|]; [left; eauto|right]. eexists t', l, _.
      assert (last_term l <= t) by (eapply undisturbed; eauto; apply (current_sane _ _ B)).
      split; [easy|]. split; [lia|]. split; [exact Q|].
      intros z [?%(counted_true first) ?%voted_true]%andb_prop; try easy.
      split; [eauto using Voted_stays|]. intros. eapply loyal; eauto.
    + intros (u & c & y & U & ? & ?). rewrite Eb in U. destruct U; [congruence|].
      destruct N. exists u, c, y; auto.
Qed.

(* ---- Steps that leave the log layer alone. *)

Lemma inv_later s reigns gone low (s' := LeaseState (base s) reigns gone low) :
  LeaseInv s -> (forall a, resigned s a <= gone a) -> (forall z a, lowest s z a <= low z a) ->
  (forall a, reigns a = reign s a /\ gone a = resigned s a \/
             reigns a = None /\ exists t0, reign s a = Some (t0, gone a)) ->
  LeaseInv s'.
Proof.
  intros I Gone Low Reigns.
  assert (L : Later s s').
  { split; [|easy]. intros a t [|]; [left; specialize (Gone a); simpl; lia|now right]. }
  split; simpl.
  - apply I.
  - intros a. destruct (Reigns a) as [[_ ->]|(_ & t0 & R%I)]; [apply I|right; apply R].
  - intros. eapply Faithful_later, I; eauto.
  - intros z a t e []%(bound_ok _ _ I). specialize (Low z a). split; [lia|easy].
  - intros. eapply Ended_later, (bound_votes _ _ I); eauto.
  - intros a t0 t. destruct (Reigns a) as [[-> Eq]|[-> _]]; [|easy]. intros [? ? ? ? ? D]%I.
    split; simpl; rewrite ?Eq; auto. intros ?%D. eapply Deposed_less; [|eassumption].
    intros z _ _ _ _ _ [|(v & e & ? & ? & Le)]; [now left|right].
    exists v, e. specialize (Low z a). simpl in Le. repeat split; auto; lia.
  - intros a u l. destruct (Reigns a) as [[-> ->]|(_ & t0 & R%I)]; [apply I|intros _; apply R].
Qed.

Lemma won_true s t f : won s t f = true -> exists c l, In (t, c, l) (E (base s)) /\ f c = true.
Proof. intros ([[u c] l] & ? & ?)%existsb_exists. guards. subst. eauto. Qed.

Lemma lease_inv_step on s e s' :
  LeaseInv s -> Honest s on -> lease_step first on s e = Some s' -> LeaseInv s'.
Proof.
  intros I On S. destruct e as [n e]. unfold lease_step in S.
  destruct (line_faithful _ _ I n _ (prefix_refl _)) as (Rel & Term & _).
  change (newest (line (base s) n)) with (current (base s) n) in *.
  destruct e as [e|keep| |a| |u|a e]; cbv beta iota zeta in S.
  - (* Log *) destruct (match e with Elect => false | _ => _ end) eqn:G; [|easy].
    destruct (step _ _ _) as [b|] eqn:St; [|easy]. injection S as <-.
    assert (forall p, e = Rebind p -> MayPromise s n p) by now intros ? ->.
    apply (inv_log_step s n e); auto.
    + intros c u [->|[-> ->]]; now guards.
    + intros a t0 t R. eapply reign_stays; eauto; [now apply I|].
      intros ->. split; [now intros ->|]. intros c ->. unfold reigns in G. rewrite R in G.
      now guards.
    + intros a ?. split; [easy|now intros _ ->].
  - (* Win *) passed S; guards; eapply inv_win; eauto.
  - (* Resign *) destruct (reign s n) as [[t0 t]|] eqn:R; passed S.
    pose proof (reign_order _ _ _ _ _ (reign_ok _ _ I _ _ _ R)).
    apply inv_later; auto; intros a; same_key a n; eauto. lia.
  - (* Bind *) passed S. guards. apply won_true in H as (c & l & U & <-%Nat.eqb_eq).
    eapply inv_promise; eauto. split; [easy|split]; simpl; [|intros ? ? ? [= <- <- <-]; eauto].
    intros a' t e Old. pose proof (Term _ _ _ Old).
    apply Bound_current, (bound_ok _ _ I) in Old as [].
    destruct (Nat.eq_dec a a') as [<-|]; [right; simpl; eauto|]. left. right. right. red. eauto 6.
  - (* Unbind *) destruct (match bound_to s n with Some _ => _ | _ => _ end) eqn:G; passed S.
    eapply inv_promise; eauto. split; [easy|split; [|easy]]. intros a t e Old. left.
    pose proof (Term _ _ _ Old). apply (unbound_ended _ _ I) in Old as [To|]; [|easy].
    rewrite To in G. apply won_true in G as (c & l & ? & ?). guards. right. right. red. eauto 6.
  - (* Release *) passed S. apply won_true in Heqb as (c & l & U & ?). guards.
    eapply inv_promise; eauto. split; [|split; [right|]; simpl; eauto]. simpl. intros a t ?.
    destruct (Nat.eq_dec c a) as [->|]; [left; lia|right; exists u, c, l; auto].
  - (* Withdraw *) passed S. guards. apply inv_later; auto.
    intros z x. same_key z n; [same_key x a|]; easy.
Qed.

Lemma lease_inv_start : LeaseInv lease_start.
Proof.
  split; simpl; auto using inv_start; try easy; try (now intros until 1;
    destruct H as (? & [] & _)).
  intros z w ->%prefix_of_nil. split; [now left|easy].
Qed.
End Safety.
