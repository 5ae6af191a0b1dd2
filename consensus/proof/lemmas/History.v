(* What follows from a well-formed history alone, without looking at steps. The main result is
   `complete`, which is Leader Completeness. ReplicationInvariant.v shows that every step keeps the
   history well-formed. *)
Require Export Replication LogFacts.

Section History.
Variable first : config.
Notation config_of := (config_of first).

(* The replica z has durably held the prefix p, or voted for c with the log l, in the term t. *)
Definition Held h z t p := exists a, In a (durable h z) /\ term a = t /\ prefix p (entries a).
Definition Voted h z t c l := exists a, In a (durable h z) /\ term a = t /\ vote a = Some (c, l).

(* The log q was committed in term t or earlier. A commit by a quorum is counted in the
   configuration of the leader's log k, whose earlier configurations were committed before. *)
Inductive Committed h : nat -> log -> Prop :=
| com_nil t : Committed h t []
| com_less t t' q q' : Committed h t q -> t <= t' -> prefix q' q -> Committed h t' q'
| com_quorum t c b k p q f :
    In (t, c, b) (elected h) -> prefix b k -> prefix k (led h t) -> prefix p k -> last_term p = t ->
    quorum (config_of k) f = true -> (forall z, f z = true -> Held h z t p) ->
    Committed h t q -> prefix (tl (configs k)) (configs q) -> Committed h t p.
Definition Settled h t cs := exists q, Committed h t q /\ prefix cs (configs q).

(* A log is well-formed if the leader of each entry's term appended it, and appended a
   configuration only after the previous one was committed [H-14]. *)
Fixpoint Formed h (l : log) :=
  match l with
  | [] => True
  | (t, b) :: r =>
      Formed h r /\ last_term r <= t /\ prefix l (led h t) /\
      (exists c won_with, In (t, c, won_with) (elected h) /\ prefix won_with r) /\
      match b with
      | Members c => follows (config_of r) c = true /\ Settled h t (configs r)
      | _ => True
      end
  end.

(* A prefix is dead if a later leader was elected without it. A log loses only dead prefixes. *)
Definition Dead (E : list (nat * node * log)) (p : log) :=
  exists u c l, In (u, c, l) E /\ last_term p < u /\ ~ prefix p l.
Definition Keeps E (a b : log) := forall p, prefix p a -> prefix p b \/ Dead E p.

(* Each election is justified by those before it in time, whatever their terms. *)
Fixpoint justified h E :=
  match E with
  | [] => True
  | (u, c, l) :: E' =>
      justified h E' /\ Formed h l /\ last_term l < u /\
      (forall p, last_term p < last_term l -> prefix p l \/ Dead E' p) /\
      exists f, quorum (config_of l) f = true /\ forall z, f z = true ->
        Voted h z u c l /\
        forall p, Held h z (last_term p) p -> last_term p < u -> prefix p l \/ Dead E' p
  end.

(* The history only grows, and all that is defined above stays true when it does. *)
Definition grows h h' :=
  incl (elected h) (elected h') /\ (forall t, prefix (led h t) (led h' t)) /\
  forall z, prefix (durable h z) (durable h' z).

Lemma Committed_grows h h' t q : grows h h' -> Committed h t q -> Committed h' t q.
Proof.
  intros (E & L & S). induction 1; [constructor|eapply com_less; eauto|].
  eapply com_quorum with (k := k) (f := f); eauto using prefix_trans.
  intros z Z. destruct (H5 z Z) as (a & ? & ?). exists a; eauto using prefix_in.
Qed.
Lemma Formed_grows h h' l : grows h h' -> Formed h l -> Formed h' l.
Proof.
  intros G. pose proof G as (E & L & S). induction l as [|[t b] r IH]; simpl; [easy|].
  intros (? & ? & ? & (c & won_with & ? & ?) & B). repeat split; eauto using prefix_trans.
  destruct b; [easy|]. destruct B as (? & q & ? & ?). split; [easy|].
  exists q; eauto using Committed_grows.
Qed.
Lemma Dead_grows E E' p : incl E E' -> Dead E p -> Dead E' p.
Proof. intros I (u & c & l & ? & ?). exists u, c, l; auto. Qed.
Lemma Keeps_grows E E' a b : incl E E' -> Keeps E a b -> Keeps E' a b.
Proof. intros I K p P. destruct (K p P); eauto using Dead_grows. Qed.
Lemma Keeps_prefix E a b : prefix a b -> Keeps E a b.
Proof. left. eauto using prefix_trans. Qed.
Lemma Keeps_trans E a b c : Keeps E a b -> Keeps E b c -> Keeps E a c.
Proof. intros A B p P. destruct (A p P); auto. Qed.
Lemma justified_grows h h' E :
  grows h h' ->
  (forall z u c l t p, Voted h z u c l -> Held h' z t p -> t < u -> Held h z t p) ->
  justified h E -> justified h' E.
Proof.
  intros G N. induction E as [|[[u c] l] E IH]; simpl; [easy|].
  intros (? & ? & ? & ? & f & ? & F). repeat split; eauto using Formed_grows.
  exists f. split; [easy|]. intros z Z. destruct (F z Z) as [V K]. split; [|eauto].
  destruct V as (a & ? & ?). exists a. split; [eapply prefix_in; [apply G|easy]|easy].
Qed.

Lemma Formed_prefix h p l : prefix p l -> Formed h l -> Formed h p /\ last_term p <= last_term l.
Proof.
  intros [r ->]. induction r as [|[t b] r IH]; simpl; [auto|].
  intros (W%IH & ? & _). split; [easy|lia].
Qed.
Lemma Formed_led h l : Formed h l -> prefix l (led h (last_term l)).
Proof. destruct l as [|[t b] r]; simpl; [auto|easy]. Qed.
Lemma Formed_chain h l : Formed h l -> chain first (configs l).
Proof. induction l as [|[t []] r]; simpl; intuition. Qed.
Lemma Formed_settled h l : Formed h l -> Settled h (last_term l) (tl (configs l)).
Proof.
  induction l as [|[t []] r IH]; simpl.
  - exists []. split; [constructor|auto].
  - intros ((q & ? & ?)%IH & ? & _). exists q. eauto using com_less.
  - easy.
Qed.
(* A log that ends in a later term lacks only dead prefixes. *)
Lemma newer_log h l p :
  Formed h l -> last_term p < last_term l -> prefix p l \/ Dead (elected h) p.
Proof.
  destruct l as [|[t b] r]; simpl; [lia|]. intros (_ & _ & _ & (c & won_with & I & B) & _) L.
  destruct (prefix_dec p won_with); [eauto using prefix_trans|].
  right. now exists t, c, won_with.
Qed.
(* One lemma serves the vote [H-3] and the pull [H-13]. *)
Lemma Keeps_rank h a b : Formed h a -> Formed h b -> ranks_le a b = true -> Keeps (elected h) a b.
Proof.
  intros A B R p P. destruct (Formed_prefix _ _ _ P A) as [_ L].
  apply orb_prop in R as [R%Nat.ltb_lt|[T%Nat.eqb_eq R%Nat.leb_le]%andb_prop].
  - apply newer_log; [easy|lia].
  - left. apply (prefix_trans _ _ _ P). apply Formed_led in A, B. rewrite T in A.
    eauto using prefix_by_length.
Qed.
(* One lemma serves the append and the snapshot. *)
Lemma Keeps_copy h u c won_with m a p :
  In (u, c, won_with) (elected h) -> prefix won_with (led h u) -> prefix m (led h u) ->
    ~ prefix m a ->
  Formed h a -> prefix p a -> last_term p <= u -> prefix p m \/ Dead (elected h) p.
Proof.
  intros I B M N A P L. destruct (Formed_prefix _ _ _ P A) as [W%Formed_led _].
  assert (D : prefix p (led h u) \/ Dead (elected h) p).
  { destruct (Nat.eq_dec (last_term p) u) as [<-|]; [auto|].
    destruct (prefix_dec p won_with); [eauto using prefix_trans|].
    right. exists u, c, won_with. repeat split; [easy|lia|easy]. }
  destruct D as [D|]; [|auto]. destruct (prefix_total _ _ _ D M); [auto|].
  destruct N. eauto using prefix_trans.
Qed.

Lemma justified_in h E u c l : justified h E -> In (u, c, l) E ->
  Formed h l /\ last_term l < u /\
  exists f, quorum (config_of l) f = true /\ forall z, f z = true -> Voted h z u c l.
Proof.
  induction E as [|[[u' c'] l'] E IH]; simpl; [easy|].
  intros (J & ? & ? & _ & f & ? & F) [[= -> -> ->]|]; [|auto].
  repeat split; auto. exists f. split; [easy|]. intros. now apply F.
Qed.

Section Sound.
Variable h : history.
Hypothesis J : justified h (elected h).
Hypothesis W : forall t, Formed h (led h t).

(* The induction is over the term of the commit, then its derivation, then the elections in the
   order of time. The order of their terms would not do, because of snapshots. *)
Lemma complete t q u c l : Committed h t q -> In (u, c, l) (elected h) -> t < u -> prefix q l.
Proof.
  enough (G : forall T t q, Committed h t q -> t < T ->
              forall u c l, In (u, c, l) (elected h) -> t < u -> prefix q l) by eauto.
  clear t q u c l. induction T as [|T Lower]; [lia|].
  induction 1 as [|t t' q q' _ IH|t c b k p q f Ib Bk Kl Pk Tp Q F _ IH Sk]; intros LT.
  - auto.
  - intros. eapply prefix_trans; [eassumption|]. eapply IH; eauto; lia.
  - specialize (IH LT).
    enough (G : forall E, justified h E -> incl E (elected h) ->
                forall u c l, In (u, c, l) E -> t < u -> prefix p l)
      by (apply G; auto using incl_refl).
    induction E as [|[[u' c'] l'] E Earlier]; [easy|].
    intros (JE & Wl & Lu & Newer & g & Qg & G) [Il IE]%incl_cons_inv u1 c1 l1 [[= <- <- <-]|] TU;
      [|eauto].
    assert (Alive : prefix p l' \/ Dead E p -> prefix p l').
    { intros [|(w & cw & lw & ? & ? & [])]; [easy|]. eapply Earlier; eauto; lia. }
    destruct (lt_dec t (last_term l')); [apply Alive, Newer; lia|].
    assert (D : prefix p l' \/ prefix (tl (configs l')) (configs k)).
    { destruct (Nat.eq_dec (last_term l') t) as [Eq|].
      - apply Formed_led in Wl. rewrite Eq in Wl.
        destruct (prefix_total p l' (led h t)); eauto using prefix_trans. right.
        apply (prefix_trans _ _ _ (prefix_tl _)), configs_prefix. eauto using prefix_trans.
      - destruct (Formed_settled _ _ Wl) as (q' & Cq & Pq). right.
        apply (prefix_trans _ _ _ Pq), configs_prefix. eapply prefix_trans; [|exact Bk].
        eapply Lower; eauto; lia. }
    destruct D as [|D]; [easy|].
    destruct (quorums_meet first (configs k) (configs l') f g) as (z & Fz & Gz);
      eauto using Formed_chain.
    + eapply Formed_chain, Formed_prefix; eauto.
    + eapply prefix_trans, configs_prefix; eauto.
    + apply Alive, (G z Gz); rewrite Tp; auto.
Qed.

(* Two elections in one term share a voter, even if their configurations differ. *)
Lemma common_voter u c l c' l' : In (u, c, l) (elected h) -> In (u, c', l') (elected h) ->
  exists z, Voted h z u c l /\ Voted h z u c' l'.
Proof.
  intros I I'.
  destruct (justified_in _ _ _ _ _ J I) as (Wl & L & f & Q & F).
  destruct (justified_in _ _ _ _ _ J I') as (Wl' & L' & g & Q' & G).
  destruct (Formed_settled _ _ Wl) as (q & C & P), (Formed_settled _ _ Wl') as (q' & C' & P').
  destruct (quorums_meet first (configs l) (configs l') f g) as (z & ? & ?);
    eauto using Formed_chain;
    (eapply prefix_trans; [eassumption|]); apply configs_prefix; eapply complete; eauto.
Qed.
End Sound.

(* Whatever is committed lies in the log of the leader that committed it. *)
Lemma Committed_source h t q : Committed h t q ->
  q = [] \/ exists w c b, In (w, c, b) (elected h) /\ prefix q (led h w) /\ Committed h w q.
Proof.
  induction 1 as [t|t t' q q' C IH|]; [auto| |right].
  - destruct IH as [->|(w & c & b & ? & ? & ?)]; [left; now apply prefix_of_nil|right].
    exists w, c, b. eauto using prefix_trans, com_less.
  - exists t, c, b. repeat split; eauto using prefix_trans. eapply com_quorum with (k := k); eauto.
Qed.

(* Two quorums meet if each log holds all that was committed up to the other's last term. *)
Lemma meet h l l' f g : Formed h l -> Formed h l' ->
  (forall q, Committed h (last_term l) q -> prefix q l') ->
  (forall q, Committed h (last_term l') q -> prefix q l) ->
  quorum (config_of l) f = true -> quorum (config_of l') g = true ->
  exists z, f z = true /\ g z = true.
Proof.
  intros W W' A B.
  destruct (Formed_settled _ _ W) as (q & ? & ?), (Formed_settled _ _ W') as (q' & ? & ?).
  apply quorums_meet; eauto using Formed_chain, prefix_trans, configs_prefix.
Qed.
Lemma last_term_elected h l :
  Formed h l -> last_term l = 0 \/ exists c b, In (last_term l, c, b) (elected h).
Proof.
  destruct l as [|[t x] r]; simpl; [auto|]. intros (_ & _ & _ & (c & b & ? & _) & _). eauto.
Qed.
End History.
