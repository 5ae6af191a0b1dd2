(* The invariant of one attempt, and the elementary changes that keep it. Each message states a
   fact that stays true, so its age does not matter. *)
Require Export Commits Lia.
Export Commits.Commits.

Lemma has_in x m : has x m = true <-> In m (sent x).
Proof. unfold has. destruct (in_dec _ _ _); simpl; intuition congruence. Qed.
Lemma every_spec l f : every l f = true <-> forall p, p < size l -> f p = true.
Proof.
  unfold every. rewrite forallb_forall.
  split; intros H p; specialize (H p); rewrite in_seq in *; intros; apply H; lia.
Qed.
Lemma some_spec l f : some l f = true <-> exists p, p < size l /\ f p = true.
Proof.
  unfold some. rewrite existsb_exists.
  split; intros (p & H & F); exists p; rewrite in_seq in *; split; auto; lia.
Qed.
Lemma held_spec x p : reflect (locks x p = Held) (held x p).
Proof. unfold held. destruct (locks x p); now constructor. Qed.
Lemma together_spec l p q : reflect (q < size l /\ first l q = first l p) (together l p q).
Proof. apply iff_reflect. unfold together. now rewrite andb_true_iff, Nat.ltb_lt, Nat.eqb_eq. Qed.

Section OneAttempt.
Variable l : plan.

Definition taken x p := locks x p = Held \/ fates x p <> [].  (* It has had a lock. *)
Definition may_commit x := forall p, p < size l -> taken x p /\ late l = false.
(* It has never had a lock, and never gets one. *)
Definition barred x p := ~ taken x p /\
  ((exists q, q < size l /\ first l q = first l p /\ votes x q <> Blank) \/
   coordinator x <> Voting /\ ~ In (Prepare (first l p)) (sent x)).
Definition committed x := fates x 0 = [true].
Definition doomed x := (exists p, p < size l /\ (barred x p \/ late l = true)) \/
  fates x 0 = [false] /\ coordinator x = Aborting.
Definition complete x := forall p, p < size l -> fates x p = [true].

Definition means x m := match m with
  | Prepare _ | Resolved _ false => True
  | Voted f true => forall p, p < size l -> first l p = f -> taken x p
  | Voted _ false | Stands Aborted | Told false => doomed x
  | Checked p Held => taken x p
  | Checked 0 Free | Stands Unknown | Carry false => doomed x \/ complete x
  | Checked _ Free => doomed x \/ committed x
  | Checked _ OutcomeRow | Stands Committed | Carry true => committed x
  | Propose true _ => may_commit x
  | Propose false _ => doomed x \/ committed x \/ coordinator x = Aborting
  | Resolved p true => fates x p = [true]
  | End => complete x
  | Told true => committed x \/ coordinator x = Committing
  end.
Definition vote_means x p v := match v with
  | Yes => taken x p
  | Finished => taken x p /\ committed x
  | No => keeps_vote l p = true -> doomed x
  | _ => True
  end.

Record invariant x := {
  one_fate : forall p, fates x p = [] \/ exists c, fates x p = [c];
  held_is_open : forall p, locks x p = Held -> fates x p = [];
  row_is_home : forall p, locks x p = OutcomeRow -> p = 0 /\ committed x;
  taken_was_sent : forall p, taken x p -> p < size l /\ In (Prepare (first l p)) (sent x);
  taken_together : forall p q, taken x p -> q < size l -> first l q = first l p ->
    taken x q /\ (keeps_vote l q = true -> votes x q <> Blank);
  fate_means : forall p c, fates x p = [c] -> if c then committed x else doomed x;
  commit_needs_all : committed x \/ coordinator x = Committing -> may_commit x;
  ended_is_complete : committed x -> locks x 0 = Free -> complete x;
  votes_are_true : forall p, vote_means x p (votes x p);
  messages_are_true : forall m, In m (sent x) -> means x m }.

Record grows x y := {
  stays_taken : forall p, taken x p -> taken y p;
  fate_stays : forall p c, fates x p = [c] -> fates y p = [c];
  stays_barred : forall p, barred x p -> barred y p;
  decision_stays : coordinator x <> Voting -> coordinator y = coordinator x }.

Lemma stays_doomed x y : grows x y -> doomed x -> doomed y.
Proof.
  intros [_ F B D] [(p & ? & [])|[? A]]; [left; eauto..|right]. rewrite D; auto. congruence.
Qed.
Lemma message_stays x y m : grows x y -> means x m -> means y m.
Proof.
  intros G. pose proof (stays_doomed x y G). destruct G as [T F _ D].
  assert (forall c, coordinator x = c -> c <> Voting -> coordinator y = c) by (intros ? <-; auto).
  assert (Aborting <> Voting /\ Committing <> Voting) as [] by easy.
  assert (may_commit x -> may_commit y) by (intros M p L; destruct (M p L); auto).
  destruct m as [|? []|[] []|[]|[]|[]|? []| |[]]; simpl; unfold complete, committed;
    intuition auto 6.
Qed.
Lemma vote_stays x y p v : grows x y -> vote_means x p v -> vote_means y p v.
Proof.
  intros G. pose proof (stays_doomed x y G). destruct G, v; simpl; unfold committed; intuition.
Qed.

Definition advances x y := invariant y /\ grows x y.
Lemma stands_still x : invariant x -> advances x x.
Proof. now split. Qed.
Lemma and_then x y z : advances x y -> (invariant y -> grows x y -> advances y z) -> advances x z.
Proof.
  intros [I G] H. destruct (H I G) as [J [? ? ? E]], G as [? ? ? D]. split; [easy|split; auto].
  intros N. rewrite E; rewrite D; auto.
Qed.

Lemma not_both x : invariant x -> committed x -> doomed x -> False.
Proof.
  intros I C [(p & L & Why)|[F _]]; [|congruence].
  destruct (commit_needs_all x I (or_introl C) p L), Why as [[]|]; [auto|congruence].
Qed.
Lemma fate_of_taken x p : invariant x -> taken x p -> locks x p <> Held ->
  fates x p = [true] /\ committed x \/ fates x p = [false] /\ doomed x.
Proof.
  intros I [|N] ?; [easy|]. destruct (one_fate x I p) as [|[c F]]; [easy|].
  pose proof (fate_means x I p c F). destruct c; auto.
Qed.
Lemma taken_or_not x p : taken x p \/ ~ taken x p.
Proof.
  unfold taken. destruct (fates x p); [|now left; right]. destruct (held_spec x p); tauto.
Qed.

(* The clauses that a change does not touch follow from its growth. *)
Ltac keep I G :=
  split; [|exact G]; pose proof (stays_doomed _ _ G) as Doom; split; try exact (one_fate _ I);
  try exact (held_is_open _ I); try exact (row_is_home _ I); try exact (taken_was_sent _ I);
  try exact (taken_together _ I); try exact (commit_needs_all _ I);
  try exact (ended_is_complete _ I);
  try (intros p' [] F'; [|apply Doom]; exact (fate_means _ I _ _ F'));
  try (intros p'; exact (vote_stays _ _ _ _ G (votes_are_true _ I p')));
  try (intros m' M'; exact (message_stays _ _ _ G (messages_are_true _ I m' M'))).

Lemma by_post x m : invariant x -> means x m ->
  match m with Prepare _ => coordinator x = Voting | _ => True end -> advances x (post m x).
Proof.
  intros I M V. assert (G : grows x (post m x)).
  { split; auto. intros p [N [Q|[D S]]]; split; auto. right. split; auto. now intros [->|]. }
  keep I G.
  - intros p T. destruct (taken_was_sent x I p T). simpl. auto.
  - intros n [<-|N]; apply (message_stays x); auto. now apply messages_are_true.
Qed.

Lemma by_enter x c : invariant x -> coordinator x = Voting -> (c = Committing -> may_commit x) ->
  advances x (enter c x).
Proof.
  intros I V A. assert (G : grows x (enter c x)).
  { split; try easy. intros p [N [Q|[D S]]]; split; now auto. }
  keep I G. intros [C|C]; [apply (commit_needs_all x I); now left|exact (A C)].
Qed.

Lemma by_remember x at_ v : invariant x -> v <> Blank ->
  (grows x (remember at_ v x) -> forall p, at_ p = true -> vote_means (remember at_ v x) p v) ->
  advances x (remember at_ v x).
Proof.
  intros I V M. assert (G : grows x (remember at_ v x)).
  { split; auto. intros p [N [(q & ? & ? & ?)|]]; split; auto.
    left. exists q. simpl. destruct (at_ q); auto. }
  keep I G.
  - intros p q T L F. destruct (taken_together x I p q T L F). simpl. destruct (at_ q); auto.
  - intros p. simpl. destruct (at_ p) eqn:?; auto. now apply (vote_stays x), votes_are_true.
Qed.

Lemma by_drop x : invariant x -> complete x -> locks x 0 = OutcomeRow ->
  advances x (with_locks (set (locks x) 0 Free) x).
Proof.
  intros I C R. set (y := with_locks _ x).
  assert (T : forall p, taken y p <-> taken x p).
  { intros [|p]; [|easy]. unfold taken. cbn. rewrite R. intuition easy. }
  assert (G : grows x y).
  { split; auto; intros p; unfold barred; now rewrite T. }
  keep I G; auto.
  - intros [|p]; [easy|apply (held_is_open x I)].
  - intros [|p]; [easy|apply (row_is_home x I)].
  - intros p. rewrite T. apply (taken_was_sent x I).
  - intros p q. rewrite !T. apply (taken_together x I).
  - intros H p L. rewrite T. now apply commit_needs_all.
Qed.

Lemma release_taken x p c q : taken (release p c x) q <-> taken x q.
Proof.
  unfold release. destruct (held_spec x p); [|easy]. unfold taken, set. simpl.
  destruct (Nat.eqb_spec q p) as [->|]; [|easy]. split; [auto|now right].
Qed.
Lemma by_release x p (c : bool) : invariant x ->
  (locks x p = Held -> if c then committed x \/ p = 0 /\ may_commit x
                       else doomed x \/ p = 0 /\ coordinator x = Aborting) ->
  advances x (release p c x).
Proof.
  intros I Why. pose proof (release_taken x p c) as T. unfold release in *.
  destruct (held_spec x p) as [H|]; [|now apply stands_still]. specialize (Why H).
  pose proof (held_is_open x I p H) as Open. rewrite Open in *. set (y := Attempt _ _ _ _ _) in *.
  assert (G : grows x y).
  { split; auto; intros q; unfold barred; rewrite ?T; auto.
    simpl. unfold set. destruct (Nat.eqb_spec q p); congruence. }
  assert (Stay : committed x -> committed y) by apply G.
  keep I G.
  - intros q. simpl. unfold set. destruct (q =? p); [eauto|apply I].
  - intros q. simpl. unfold set. destruct (q =? p); [now destruct (c && _)|apply I].
  - intros q. simpl. unfold set. destruct (Nat.eqb_spec q p) as [->|].
    + now destruct c, p.
    + intros R. destruct (row_is_home x I q R). auto.
  - intros q. rewrite T. apply (taken_was_sent x I).
  - intros q t. rewrite !T. apply (taken_together x I).
  - intros q d. simpl. unfold set. destruct (q =? p).
    + intros [= <-]. destruct c, Why as [|[-> ?]]; auto; [easy|now right].
    + intros F. apply (fate_means x I) in F. destruct d; auto.
  - intros C q L. rewrite T. revert q L.
    destruct C as [C|]; [|apply (commit_needs_all x I); auto].
    destruct p; [|apply (commit_needs_all x I); now left].
    injection C as ->. destruct Why as [|[]]; [congruence|easy].
  - destruct p; [intros [= ->]; easy|]. intros C F q L. apply G. now apply ended_is_complete.
Qed.

Lemma by_locking x p : invariant x -> In (Prepare (first l p)) (sent x) ->
  (forall q, q < size l -> first l q = first l p -> votes x q = Blank /\ ~ taken x q) ->
  advances x (with_locks (fun q => if together l p q then Held else locks x q)
                         (remember (fun q => together l p q && keeps_vote l q) Yes x)).
Proof.
  intros I Sent New. set (y := with_locks _ _).
  assert (T : forall q, taken y q <-> taken x q \/ q < size l /\ first l q = first l p).
  { intros q. unfold taken. simpl. destruct (together_spec l p q); tauto. }
  assert (V : forall q, votes x q <> Blank -> votes y q <> Blank).
  { intros q. simpl. now destruct (_ && _). }
  assert (G : grows x y).
  { split; auto; intros q; unfold barred; rewrite T; auto.
    intros [N [(t & L & F & B)|[D S]]]; (split; [intros [|[_ E]]; [easy|]|eauto 6]).
    - apply B, New; congruence.
    - congruence. }
  keep I G.
  - intros q. simpl. destruct (together_spec l p q) as [[L F]|]; [intros _|apply I].
    destruct (New q L F) as [_ N]. destruct (fates x q) eqn:E; [easy|].
    destruct N. right. congruence.
  - intros q. simpl. destruct (together l p q); [easy|apply (row_is_home x I)].
  - intros q [H|[L ->]]%T; [exact (taken_was_sent x I q H)|auto].
  - intros q t [H|[_ E]]%T L F; rewrite T.
    + destruct (taken_together x I q t H L F). auto.
    + rewrite E in F. split; auto. simpl. intros ->. destruct (together_spec l p t); now auto.
  - intros C q L. destruct (commit_needs_all x I C q L). split; [now apply G|easy].
  - intros C. simpl. destruct (together l p 0); [easy|now apply (ended_is_complete x I)].
  - intros q. simpl. destruct (together_spec l p q), (keeps_vote l q); simpl;
      try now apply (vote_stays x), votes_are_true.
    apply T. auto.
Qed.
End OneAttempt.
