(* The invariant of Leases.v, and why it makes a lease exclusive.

   A binding keeps a replica from voting for others until it has Ended. So the first foreign leader
   after a reign is elected by replicas that the reign can never count again. Nobody else can win a
   term within a reign, because each of its terms is Owned. *)
Require Export Leases Steps.

Section Invariant.
Variable first : config.
Notation Inv := (Inv first).
Notation E b := (elected (past b)).

(* Another replica than a has won the term t or a later one. *)
Definition Foreign b a t := exists u c l, In (u, c, l) (E b) /\ t <= u /\ c <> a.
Lemma Foreign_dec b a t : Foreign b a t \/ ~ Foreign b a t.
Proof.
  unfold Foreign. induction (E b) as [|[[u c] l] r [(u' & c' & l' & ? & ?)|N]].
  - right. now intros (? & ? & ? & [] & _).
  - left. exists u', c', l'. simpl; auto.
  - destruct (le_lt_dec t u), (Nat.eq_dec c a); try (left; exists u, c, l; simpl; now auto);
      right; intros (u' & c' & l' & [[= <- <- <-]|] & ? & ?); try lia; apply N; eauto 6.
Qed.
Lemma Foreign_stays b e b' a t : step first b e = Some b' -> Foreign b a t -> Foreign b' a t.
Proof. intros S (u & c & l & ? & ?). exists u, c, l. eauto using elected_stays. Qed.
Lemma Foreign_le b a t t' : t' <= t -> Foreign b a t -> Foreign b a t'.
Proof. intros L (u & c & l & ? & ? & ?). exists u, c, l. repeat split; auto. lia. Qed.

(* Nobody but a can ever win the term u: a has won it, or a quorum has passed it over without a vote
   for anybody else. The former rule [H-12] did not establish this. *)
Definition Owned b a u :=
  (exists l, In (u, a, l) (E b)) \/
  exists t l f, In (t, a, l) (E b) /\ last_term l < u < t /\ quorum (config_of first l) f = true /\
    forall z, f z = true -> Voted (past b) z t a l /\ forall c, Cast b z u c -> c = a.
Lemma Owned_elected b a u c l : Inv b -> Owned b a u -> In (u, c, l) (E b) -> c = a.
Proof.
  intros I Own U. pose proof (history_ok _ _ I) as H.
  destruct Own as [[l' A]|(t & l' & f & T & L & Q & F)]; [apply (one_leader _ _ H _ _ _ _ _ U A)|].
  destruct (elected_ok _ _ H _ _ _ U) as (W & ? & g & Q' & G),
      (elected_ok _ _ H _ _ _ T) as (W' & _).
  destruct (meet first (past b) l' l f g) as (z & Z & Z'); auto;
    try (intros; eapply later_leader_holds; [exact H|eassumption|eassumption|lia]).
  apply (F z Z). eauto using Voted_Cast.
Qed.
Lemma Owned_stays b e b' a u : Inv b -> step first b e = Some b' -> Owned b a u -> Owned b' a u.
Proof.
  intros I S [[l A]|(t & l & f & T & L & Q & F)]; [left|right]; [eauto using elected_stays|].
  exists t, l, f. split; [eauto using elected_stays|]. do 2 (split; [easy|]). intros z [V Only]%F.
  split; [eauto using Voted_stays|]. apply (voted_term _ _ I) in V. destruct e.
  intros c [|]%(Cast_step _ _ _ _ _ _ _ _ I S); [auto|lia].
Qed.

(* The leader a may count z now, or once a waiting write of z is durable. *)
Definition Countable s a t0 t z :=
  z = a \/ exists u e, Bound (base s) z a u e /\ t0 <= u <= t /\ lowest s z a <= e.
(* A holder counts on no epoch that is withdrawn. Theorem 5 provides this. *)
Definition Honest s (on : support) := forall z a e, on z a e = true -> lowest s z a <= e.
Lemma counted_true on s a t0 t z :
  Inv (base s) -> Honest s on -> counted on s a t0 t z = true -> Countable s a t0 t z.
Proof.
  intros I On [?%Nat.eqb_eq|(x & ? & X)%existsb_exists]%orb_prop; [now left|right].
  destruct (binding _) as [[[a' u] e]|] eqn:B; [|easy]. guards. subst. exists u, e.
  split; [|auto]. exists x. split; [eapply prefix_in; [apply I|]|]; easy.
Qed.

Definition Over s a t := t <= resigned s a \/ Foreign (base s) a t.
Definition Ended s z a t e := e < lowest s z a \/ Over s a t.
(* The promise p upholds a binding, unless that has ended. *)
Definition Upholds s z p a t e :=
  Ended s z a t e \/ exists t' e', binding p = Some (a, t', e') /\ t <= t' /\ e <= e'.
(* The newest of the states w releases only what is over, and upholds all earlier bindings. *)
Definition Faithful s z w := let p := promised (newest w) in
  (forall a t, t <= released p -> Over s a t) /\
  (forall a t e, binding p = Some (a, t, e) -> t <= term (newest w)) /\
  forall x a t e, In x w -> binding (promised x) = Some (a, t, e) -> Upholds s z p a t e.

Record Reign s a t0 t := {
  reign_order : resigned s a < t0 <= t;
  reign_won : exists l, In (t, a, l) (E (base s));
  reign_newest : forall u l, In (u, a, l) (E (base s)) -> u <= t;
  reign_self : forall u c, Cast (base s) a u c -> t < u -> c = a;
  reign_owned : forall u, t0 <= u <= t -> Owned (base s) a u;
  reign_deposed : Foreign (base s) a t0 -> Deposed first (past (base s)) t (Countable s a t0 t) }.
Record LeaseInv s := {
  base_ok : Inv (base s);
  resigned_won : forall a, resigned s a = 0 \/ exists l, In (resigned s a, a, l) (E (base s));
  (* A crash may go back to any prefix of the line. *)
  line_faithful : forall z w, prefix w (line (base s) z) -> Faithful s z w;
  bound_ok : forall z a t e, Bound (base s) z a t e ->
    e <= lowest s z a /\ exists l, In (t, a, l) (E (base s));
  bound_votes : forall z a t e u c,
    Bound (base s) z a t e -> Cast (base s) z u c -> t < u -> c <> a -> Ended s z a t e;
  reign_ok : forall a t0 t, reign s a = Some (t0, t) -> Reign s a t0 t;
  idle_resigned : forall a u l, reign s a = None -> In (u, a, l) (E (base s)) ->
    u <= resigned s a }.

Lemma Ended_le s z a t e t' e' : Ended s z a t' e' -> t <= t' -> e <= e' -> Ended s z a t e.
Proof. intros [|[|]] ? ?; [left; lia|right; left; lia|right; right; eauto using Foreign_le]. Qed.

Section State.
Variable s : lease_state.
Hypothesis I : LeaseInv s.

(* Until somebody else wins, whoever a reign can count votes for its leader alone. *)
Lemma loyal a t0 t z u c : Reign s a t0 t -> ~ Foreign (base s) a t0 ->
  Countable s a t0 t z -> Cast (base s) z u c -> t < u -> c = a.
Proof.
  intros R N [->|(v & e & A & ? & ?)] C L; [eapply R; eauto|].
  destruct (Nat.eq_dec c a) as [|Ne]; [easy|]. pose proof (reign_order _ _ _ _ R).
  destruct (bound_votes _ I _ _ _ _ _ _ A C) as [|[|F]]; try lia.
  destruct N. eapply Foreign_le, F. lia.
Qed.
Lemma undisturbed a t0 t l : Reign s a t0 t -> ~ Foreign (base s) a t0 ->
  Formed first (past (base s)) l -> last_term l <= t.
Proof.
  intros R N [|(c & b & U)]%last_term_elected; [lia|]. pose proof (reign_order _ _ _ _ R).
  destruct (Nat.eq_dec c a) as [->|]; [eapply R, U|].
  destruct (le_lt_dec (last_term l) t); [easy|].
  destruct N. exists (last_term l), c, b. repeat split; auto; lia.
Qed.

(* A binding that no longer binds the replica has ended. *)
Lemma unbound_ended z a t e : binding (promised (current (base s) z)) = Some (a, t, e) ->
  bound_to s z = Some a \/ Ended s z a t e.
Proof.
  intros B. unfold bound_to. rewrite B.
  destruct (Nat.ltb_spec (released (promised (current (base s) z))) t).
  - destruct (Nat.leb_spec (lowest s z a) e); [now left|right; now left].
  - right. right. now apply (line_faithful _ I z _ (prefix_refl _)).
Qed.
Lemma may_vote_ended z c a t e :
  may_vote s z c = true -> Bound (base s) z a t e -> c <> a -> Ended s z a t e.
Proof.
  intros M (x & X & B) Ne. destruct (line_faithful _ I z _ (prefix_refl _)) as (_ & _ & Up).
  destruct (Up _ _ _ _ X B) as [|(t' & e' & [To|]%unbound_ended & ? & ?)]; eauto using Ended_le.
  unfold may_vote in M. rewrite To in M. guards. congruence.
Qed.

Variable on : support.
Hypothesis On : Honest s on.

Lemma lease_undisturbed a t0 t :
  reign s a = Some (t0, t) -> has_lease first on s a = true -> ~ Foreign (base s) a t0.
Proof.
  intros R. unfold has_lease. rewrite R. apply I in R. intros Q D%R.
  destruct (reign_won _ _ _ _ R) as [l T].
  eapply deposed_has_no_quorum, Q; [apply I|exact D|exact T|].
  intros z. apply counted_true; [apply I|easy].
Qed.

Lemma lease_is_not_preempted a t0 t u c l : reign s a = Some (t0, t) ->
  has_lease first on s a = true -> In (u, c, l) (E (base s)) -> t0 <= u -> c = a.
Proof.
  intros R Has U L. destruct (Nat.eq_dec c a); [easy|].
  destruct (lease_undisturbed _ _ _ R Has). exists u, c, l; auto.
Qed.

Lemma leases_are_disjoint a b :
  has_lease first on s a = true -> has_lease first on s b = true -> a = b.
Proof.
  intros A B.
  destruct (reign s a) as [[a0 ta]|] eqn:Ra; [|unfold has_lease in A; now rewrite Ra in A].
  destruct (reign s b) as [[b0 tb]|] eqn:Rb; [|unfold has_lease in B; now rewrite Rb in B].
  destruct (reign_ok _ I _ _ _ Ra) as [? [la ?] _ _ _ _],
      (reign_ok _ I _ _ _ Rb) as [? [lb ?] _ _ _ _].
  destruct (le_lt_dec ta tb); [symmetry|]; eapply lease_is_not_preempted; eauto; lia.
Qed.
End State.
End Invariant.
