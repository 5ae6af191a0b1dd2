(* The invariant of Replication.v, and what follows from it in a single state. *)
Require Export History.

Section Invariant.
Variable first : config.
Notation Formed := (Formed first).
Notation Committed := (Committed first).

(* A later state b of a replica relates to an earlier state a as follows. The term has not fallen,
   the log has lost only dead prefixes, a vote lasts for its term, and a new vote is for a log that
   lacks only dead prefixes. The relation is reflexive and transitive. *)
Definition After E (a b : stored) :=
  term a <= term b /\ Keeps E (entries a) (entries b) /\
  (term a = term b -> vote a <> None -> vote b = vote a) /\
  forall c l, vote b = Some (c, l) -> term a = term b /\ vote a = vote b \/ Keeps E (entries a) l.
Definition Sane h a := Formed h (entries a) /\ last_term (entries a) <= term a.
(* The states that a replica has written form one line. *)
Fixpoint Line h w :=
  match w with [] => True | a :: w => Sane h a /\ After (elected h) (newest w) a /\ Line h w end.

Lemma After_refl E a : After E a a.
Proof. repeat split; auto using Keeps_prefix. Qed.
Lemma After_trans E a b c : After E a b -> After E b c -> After E a c.
Proof.
  intros (T & K & V & N) (T' & K' & V' & N'). repeat split; [lia|eauto using Keeps_trans| |].
  - intros ? S. rewrite <- V, V'; auto; try lia. rewrite V; auto; lia.
  - intros x l S. destruct (N' _ _ S) as [[? Eq]|]; [|eauto using Keeps_trans].
    rewrite <- Eq in *. destruct (N _ _ S) as [[]|]; [left; split; congruence|auto].
Qed.
Lemma After_grows E E' a b : incl E E' -> After E a b -> After E' a b.
Proof.
  intros I (? & ? & ? & N). repeat split; eauto using Keeps_grows.
  intros c l [|]%N; eauto using Keeps_grows.
Qed.
Lemma Line_grows h h' w : grows h h' -> Line h w -> Line h' w.
Proof.
  intros G. induction w; simpl; [easy|]. intros ([] & ? & ?).
  split; [split|split]; eauto using Formed_grows. eapply After_grows; [apply G|easy].
Qed.
Lemma Line_prefix h p w :
  prefix p w -> Line h w -> Line h p /\ After (elected h) (newest p) (newest w).
Proof.
  intros [r ->]. induction r; simpl; [auto using After_refl|].
  intros (_ & ? & []%IHr). eauto using After_trans.
Qed.
Lemma Line_in h w a : Line h w -> In a w -> Sane h a /\ After (elected h) a (newest w).
Proof.
  intros L (x & y & ->)%in_split.
  apply (Line_prefix h (a :: y)) in L as [[] ?]; [easy|now exists x].
Qed.
Lemma Line_newest h w : Line h w -> Sane h (newest w).
Proof. destruct w; simpl; [now split|easy]. Qed.
Lemma Line_order h w a b :
  Line h w -> In a w -> In b w -> After (elected h) a b \/ After (elected h) b a.
Proof.
  induction w as [|x w IH]; [easy|]. intros L A B.
  pose proof (Line_in _ _ _ L A) as [_ ?]. pose proof (Line_in _ _ _ L B) as [_ ?].
  destruct A as [<-|], B as [<-|]; auto. apply IH; auto. apply L.
Qed.

Record HistoryOk h := {
  elections_justified : justified first h (elected h);
  led_formed : forall t, Formed h (led h t) /\ last_term (led h t) <= t;
  led_elected : forall t, led h t = [] \/ exists c l, In (t, c, l) (elected h);
  elected_led : forall t c l, In (t, c, l) (elected h) -> prefix l (led h t) /\ Voted h c t c l;
  durable_line : forall n, Line h (durable h n) }.
Definition RoleOk h n a role :=
  match role with
  | Follower => True
  | Candidate => last_term (entries a) < term a /\ forall l, ~ In (term a, n, l) (elected h)
  | Leader => entries a = led h (term a) /\ exists l, In (term a, n, l) (elected h)
  end.
Record ReplicaOk h n r := {
  written_line : Line h (written r);
  durable_written : prefix (durable h n) (written r);
  role_ok : RoleOk h n (newest (written r)) (is r) }.
(* These say of a machine m with the newest state a and the durable state d that its commit index is
   right, and that it obeys [H-19]. *)
Record MachineOk s m a d := {
  known_committed : committed s (known_in m) (known m);
  known_term : known_in m <= term a;
  known_held : prefix (known m) (entries a);
  applied_known : prefix (applied m) (known m);
  applied_committed : committed s (term d) (applied m) }.
Record Inv s := {
  history_ok : HistoryOk (past s);
  replica_ok : forall n, ReplicaOk (past s) n (replicas s n);
  machine_ok : forall n, MachineOk s (machines s n) (current s n) (newest (durable (past s) n));
  commits_ok : forall t c q, In (t, c, q) (commits s) ->
    Committed (past s) t q /\ exists l, In (t, c, l) (elected (past s));
  published_ok : forall t p, In (t, p) (published s) -> committed s t p }.

Lemma votes_for_true a c l : votes_for a c l = true -> vote a = Some (c, l).
Proof.
  unfold votes_for. destruct (vote a) as [[]|]; [|easy].
  now intros [->%Nat.eqb_eq ->%yes_true]%andb_prop.
Qed.
Lemma voted_true h t c l z : voted h t c l z = true -> Voted h z t c l.
Proof. intros (a & ? & ?)%existsb_exists. guards. exists a. auto using votes_for_true. Qed.
Lemma held_true h t p z : held h t p z = true -> Held h z t p.
Proof. intros (a & ? & ?)%existsb_exists. guards. now exists a. Qed.
Lemma committed_less s t u p q : committed s t q -> t <= u -> prefix p q -> committed s u p.
Proof.
  intros [->|(w & c & r & ? & ? & ?)] ? ?; [left; now apply prefix_of_nil|right].
  exists w, c, r. repeat split; [easy|lia|eauto using prefix_trans].
Qed.

(* ---- What a sound history implies. *)

Section Sound.
Variable h : history.
Hypothesis H : HistoryOk h.

Lemma one_vote z t c l c' l' : Voted h z t c l -> Voted h z t c' l' -> (c, l) = (c', l').
Proof.
  intros (a & A & ? & ?) (b & B & ? & ?).
  destruct (Line_order _ _ _ _ (durable_line _ H z) A B) as [(_ & _ & V & _)|(_ & _ & V & _)];
    lapply V; try congruence; intros V'; lapply V'; congruence.
Qed.
Lemma one_leader t c l c' l' :
  In (t, c, l) (elected h) -> In (t, c', l') (elected h) -> c = c' /\ l = l'.
Proof.
  intros I I'. edestruct (common_voter first h) as (z & V & V'); [apply H..|exact I|exact I'|].
  now pose proof (one_vote _ _ _ _ _ _ V V') as [= -> ->].
Qed.
Lemma later_leader_holds t q u c l :
  Committed h t q -> In (u, c, l) (elected h) -> t < u -> prefix q l.
Proof. apply complete; apply H. Qed.
Lemma elected_ok u c l : In (u, c, l) (elected h) -> Formed h l /\ last_term l < u /\
  exists f, quorum (config_of first l) f = true /\ forall z, f z = true -> Voted h z u c l.
Proof. apply justified_in, H. Qed.

(* The log of a term's leader holds all that is committed up to that term. *)
Lemma leader_holds w q t c l :
  Committed h w q -> In (t, c, l) (elected h) -> w <= t -> prefix q (led h t).
Proof.
  intros C T L.
  induction C as [| |w ? ? k p]; [auto|eapply prefix_trans; [eassumption|apply IHC; lia]|].
  destruct (Nat.eq_dec w t) as [<-|]; [eauto using prefix_trans|].
  apply (prefix_trans _ l); [|eapply H, T]. apply (later_leader_holds w _ t c); [|easy|lia].
  eapply com_quorum with (k := k); eauto.
Qed.
Lemma commits_agree t p u q : Committed h t p -> Committed h u q -> prefix p q \/ prefix q p.
Proof.
  intros [->|(w & c & b & E & P & C)]%Committed_source; [auto|].
  intros [->|(w' & c' & b' & E' & P' & C')]%Committed_source; [auto|].
  destruct (le_lt_dec w w'); eapply prefix_total;
    [eapply leader_holds|exact P'|exact P|eapply leader_holds]; eauto; lia.
Qed.
Lemma Committed_formed t q : Committed h t q -> Formed h q /\ last_term q <= t.
Proof.
  induction 1 as [|t t' q q' _ [W ?] ? P|t c b k p]; [simpl; split; [easy|lia]| |].
  - destruct (Formed_prefix _ _ _ _ P W). split; [easy|lia].
  - split; [|lia]. apply (Formed_prefix _ _ _ (led h t)); [eauto using prefix_trans|apply H].
Qed.

(* A snapshot that a log does not hold takes only dead prefixes from it [H-13]. *)
Lemma Keeps_snapshot w q a : Committed h w q -> Formed h a -> ~ prefix q a -> Keeps (elected h) a q.
Proof.
  intros [->|(u & c & b & E & Q & C)]%Committed_source A N; [now destruct N|]. intros p P.
  destruct (le_lt_dec (last_term p) u); [eapply Keeps_copy; eauto; eapply H, E|].
  destruct N. destruct (Formed_prefix _ _ _ _ P A) as [Wp _].
  destruct p as [|[t x] r]; simpl in *; [lia|]. destruct Wp as (_ & _ & _ & (? & ? & ? & ?) & _).
  eapply prefix_trans, P. eapply prefix_cons, prefix_trans; [eapply later_leader_holds|]; eauto.
Qed.

(* The term t is over, and none of the replicas in P helped to end it: a quorum without them has
   elected a later leader whose log ends in t or before. *)
Definition Deposed t (P : node -> Prop) := exists u c l f,
  In (u, c, l) (elected h) /\ last_term l <= t < u /\ quorum (config_of first l) f = true /\
  forall z, f z = true -> Voted h z u c l /\ ~ P z.
Lemma deposed_by u t (P : node -> Prop) :
  (forall z v c l, Voted h z v c l -> t < v -> ~ P z) ->
  forall c l, In (u, c, l) (elected h) -> t < u -> Deposed t P.
Proof.
  intros Not. induction u as [u IH] using lt_wf_ind. intros c l U L.
  destruct (elected_ok _ _ _ U) as (W & ? & f & ? & F).
  destruct (le_lt_dec (last_term l) t).
  - exists u, c, l, f. do 3 (split; [easy|]). intros z ?%F. eauto.
  - apply last_term_elected in W as [|(? & ? & ?)]; [lia|eauto].
Qed.
(* So the replicas in P are no quorum for the leader of t. Leases and read rounds both rest on
   this. *)
Lemma deposed_has_no_quorum t a b (P : node -> Prop) g : Deposed t P -> In (t, a, b) (elected h) ->
  (forall z, g z = true -> P z) -> quorum (config_of first (led h t)) g = true -> False.
Proof.
  intros (u & c & l & f & U & L & Qf & F) T Sub Q.
  destruct (led_formed _ H t) as [W ?], (elected_ok _ _ _ U) as (W' & _).
  destruct (meet first h _ l g f W W') as (z & Z%Sub & Z'); auto.
  - intros. eapply later_leader_holds; [eassumption|exact U|lia].
  - intros. eapply leader_holds; eauto. lia.
  - now apply (F z Z').
Qed.
End Sound.

(* ---- What the invariant implies. *)

Section State.
Variable s : state.
Hypothesis I : Inv s.

Lemma committed_Committed t p : committed s t p -> Committed (past s) t p.
Proof.
  intros [->|(u & c & q & [? _]%(commits_ok _ I) & ? & ?)]; [constructor|eauto using com_less].
Qed.
Lemma committed_agree t p u q : committed s t p -> committed s u q -> prefix p q \/ prefix q p.
Proof.
  intros ?%committed_Committed ?%committed_Committed. eapply commits_agree; eauto. apply I.
Qed.
Lemma current_sane n : Sane (past s) (current s n).
Proof. apply Line_newest, I. Qed.
Lemma written_term n a : In a (written (replicas s n)) -> term a <= term (current s n).
Proof. intros A. eapply Line_in; [apply I|exact A]. Qed.
Lemma durable_term n : term (newest (durable (past s) n)) <= term (current s n).
Proof. eapply Line_prefix; apply I. Qed.
Lemma voted_durable_term n t c l :
  Voted (past s) n t c l -> t <= term (newest (durable (past s) n)).
Proof. intros (a & A & <- & _). eapply Line_in; [apply I|exact A]. Qed.
Lemma voted_term n t c l : Voted (past s) n t c l -> t <= term (current s n).
Proof. intros ?%voted_durable_term. pose proof (durable_term n). lia. Qed.
End State.
End Invariant.
