(* What a step of Replication.v can change, as far as leases and reads need to know. *)
Require Export ReplicationSafety.

Section Steps.
Variable first : config.

Definition line s n := written (replicas s n).
(* The replica z has voted for c in the term u, durably or not. *)
Definition Cast s z u c := exists a l, In a (line s z) /\ term a = u /\ vote a = Some (c, l).
(* The replica z has been bound to a in the term t at the epoch e, durably or not. *)
Definition Bound s z a t e := exists x, In x (line s z) /\ binding (promised x) = Some (a, t, e).

(* The action e of the replica n writes the state b after the state a. *)
Definition Writes n e a b :=
  promised b = match e with Rebind p => p | _ => promised a end /\ term a <= term b /\
  forall c l, vote b = Some (c, l) ->
    term b = term a /\ vote a = Some (c, l) \/ e = Vote c \/ e = Stand (term b) /\ c = n.

Lemma step_line s n e s' z : Inv first s -> step first s (n, e) = Some s' ->
  prefix (line s' z) (line s z) \/
  z = n /\ exists b, line s' z = b :: line s z /\ Writes n e (current s z) b.
Proof.
  intros I S. unfold step in S. unfold line.
  destruct e; passed S; simpl; auto; (same_key z n; [|now auto]); simpl; auto; guards;
    try (now left; apply I); right; (split; [easy|]); eexists; (split; [easy|]);
    repeat split; simpl; auto; try lia; try easy; intros ? ? [= <- <-]; auto.
Qed.

Lemma step_elected s n e s' : step first s (n, e) = Some s' ->
  match e with
  | Elect => is (replicas s n) = Candidate /\
      elected (past s') = (term (current s n), n, entries (current s n)) :: elected (past s)
  | _ => elected (past s') = elected (past s)
  end.
Proof. intros S. unfold step in S. destruct e; passed S; simpl; auto. Qed.

Lemma elected_stays s e s' x :
  step first s e = Some s' -> In x (elected (past s)) -> In x (elected (past s')).
Proof.
  destruct e as [n e]. intros S%step_elected. destruct e; try now rewrite S.
  destruct S as [_ ->]. now right.
Qed.

Lemma Voted_stays s e s' z u c l : Inv first s -> step first s e = Some s' ->
  Voted (past s) z u c l -> Voted (past s') z u c l.
Proof.
  destruct e as [n e]. intros I S V. unfold step in S. destruct e; passed S; try exact V.
  all: destruct V as (a & ? & ?); exists a; (split; [|easy]); simpl; (same_key z n;
    [|easy]); guards.
  all: edestruct (upto_next (durable (past s) n)) as (b & -> & _); [apply I|easy|now right].
Qed.

(* A deposed term stays deposed, if no replica that voted in a later term joins the set. *)
Lemma Deposed_less h t (P Q : node -> Prop) :
  (forall z u c l, Voted h z u c l -> t < u -> Q z -> P z) ->
  Deposed first h t P -> Deposed first h t Q.
Proof.
  intros Less (u & c & l & f & ? & [] & ? & F). exists u, c, l, f.
  do 3 (split; [auto|]). intros z []%F. eauto.
Qed.
Lemma Deposed_stays s e s' t P : Inv first s -> step first s e = Some s' ->
  Deposed first (past s) t P -> Deposed first (past s') t P.
Proof.
  intros I S (u & c & l & f & ? & ? & ? & F). exists u, c, l, f.
  do 3 (split; [eauto using elected_stays|]). intros z []%F. eauto using Voted_stays.
Qed.

Lemma Voted_Cast s z u c l : Inv first s -> Voted (past s) z u c l -> Cast s z u c.
Proof. intros I (a & ? & ?). exists a, l. split; [eapply prefix_in; [apply I|]|]; easy. Qed.
Lemma Cast_term s z u c : Inv first s -> Cast s z u c -> u <= term (current s z).
Proof. intros I (a & l & A & <- & _). eapply written_term; eauto. Qed.

(* A new vote comes from a step Vote or Stand, and is in no term below the replica's. *)
Lemma Cast_step s n e s' z u c : Inv first s -> step first s (n, e) = Some s' -> Cast s' z u c ->
  Cast s z u c \/ z = n /\ term (current s z) <= u /\ (e = Vote c \/ e = Stand u /\ c = n).
Proof.
  intros I S (a & l & A & <- & V).
  destruct (step_line _ _ _ _ z I S) as [|(-> & b & Eq & _ & ? & New)].
  - left. exists a, l. eauto using prefix_in.
  - rewrite Eq in A. destruct A as [->|]; [|left; now exists a, l].
    destruct (New _ _ V) as [[? Old]|]; [left|now right]. exists (current s n), l.
    split; [|easy]. revert Old. unfold current, line. destruct (written _); [easy|now left].
Qed.

(* A new binding comes from a step Rebind. *)
Lemma Bound_step s n e s' z a t x : Inv first s -> step first s (n, e) = Some s' ->
  Bound s' z a t x -> Bound s z a t x \/ z = n /\ exists p, e = Rebind p /\
    binding p = Some (a, t, x).
Proof.
  intros I S (y & Y & B). destruct (step_line _ _ _ _ z I S) as [|(-> & b & Eq & O & _)].
  - left. exists y. eauto using prefix_in.
  - rewrite Eq in Y. destruct Y as [->|]; [|left; now exists y]. rewrite O in B.
    destruct e; eauto; left; exists (current s n); (split; [|easy]); revert B;
      unfold current, line; (destruct (written _); [easy|now left]).
Qed.
Lemma Bound_current s z a t e :
  binding (promised (current s z)) = Some (a, t, e) -> Bound s z a t e.
Proof.
  intros B. exists (current s z). split; [|easy]. revert B. unfold current, line.
  destruct (written _); [easy|now left].
Qed.
End Steps.
