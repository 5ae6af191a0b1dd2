(* Every action on an attempt keeps its invariant. *)
Require Export CommitInvariant.

Ltac guards := repeat match goal with
  | H : _ && _ = true |- _ => apply andb_prop in H as [? ?]
  | H : has _ _ = true |- _ => apply has_in in H
  | H : (_ <? _) = true |- _ => apply Nat.ltb_lt in H
  end.

Section OneAttempt.
Variables (home_key : nat -> nat) (l : plan).
Hypothesis Planned : well_planned home_key l.
Notation invariant := (invariant l).
Notation advances := (advances l).

Lemma home_keeps_vote : keeps_vote l 0 = true.
Proof. unfold keeps_vote. destruct Planned as (_ & -> & _). apply orb_true_r. Qed.

Lemma late_is_doomed x : late l = true -> doomed l x.
Proof. left. exists 0. split; [apply Planned|auto]. Qed.

Lemma then_post x y m : advances x y -> (invariant y -> grows l x y -> means l y m) ->
  match m with Prepare _ => False | _ => True end -> advances x (post m y).
Proof. intros A M N. apply (and_then l x y _ A). intros. apply by_post; auto. now destruct m. Qed.

Lemma by_fence x p : invariant x -> p < size l -> advances x (fence p x).
Proof.
  intros I L. unfold fence. destruct (locks x p), (votes x p) eqn:V; try now apply stands_still.
  apply by_remember; try easy. intros _ q <-%Nat.eqb_eq K. left. exists p.
  split; [easy|left; split].
  - intros T. now apply (taken_together l x I p p).
  - left. exists p. simpl. now rewrite Nat.eqb_refl.
Qed.
Lemma fence_locks x p : locks (fence p x) = locks x.
Proof. unfold fence. now destruct (locks x p), (votes x p). Qed.
Lemma fence_fates x p : fates (fence p x) = fates x.
Proof. unfold fence. now destruct (locks x p), (votes x p). Qed.
Lemma fence_votes x p : locks x p = Free -> votes (fence p x) p <> Blank.
Proof.
  unfold fence. intros ->. destruct (votes x p) eqn:V; simpl; now rewrite ?Nat.eqb_refl, ?V.
Qed.

(* This is why a missing lock counts as a no. *)
Lemma fenced_without_lock x p : invariant x -> p < size l -> locks x p = Free ->
  means l (fence p x) (Checked p Free).
Proof.
  intros I L F. destruct (by_fence x p I L) as [J _]. pose proof (fence_votes x p F).
  rewrite <- (fence_locks x p) in F. set (y := fence p x) in *.
  assert (doomed l y \/ committed y) as [|C]; [|destruct p; now left|].
  - destruct (taken_or_not y p) as [T|N].
    + destruct (fate_of_taken l y p J T); [congruence|tauto..].
    + left. left. exists p. split; [easy|left; split]; eauto.
  - destruct p; right; [now apply ended_is_complete|easy].
Qed.

Lemma lock_was_taken x p : invariant x -> locks x p <> Free -> taken x p.
Proof.
  intros I N. destruct (locks x p) eqn:E; [easy|now left|].
  destruct (row_is_home l x I p E) as [-> C]. right. now rewrite C.
Qed.

Lemma unvoted x p : invariant x -> allowed all_rules l x (Vote p true) = true ->
  forall q, q < size l -> first l q = first l p -> votes x q = Blank /\ ~ taken x q.
Proof.
  simpl. intros I A. guards. rewrite every_spec in *.
  assert (B : forall q, q < size l -> first l q = first l p -> votes x q = Blank).
  { intros q L F. specialize (H0 q L). unfold blank in H0.
    destruct (together_spec l p q); [now destruct (votes x q)|tauto]. }
  intros q L F. split; auto. intros T. destruct Planned as (_ & _ & P).
  destruct (P q L) as (L1 & F1 & _). apply (taken_together l x I q (first l q)); auto.
  - unfold keeps_vote. rewrite F1, Nat.eqb_refl. apply orb_true_r.
  - apply B; congruence.
Qed.

Lemma by_vote x p v : invariant x -> allowed all_rules l x (Vote p v) = true ->
  advances x (effect all_rules l x (Vote p v)).
Proof.
  intros I A. pose proof (unvoted x p I A) as New. simpl in *. guards. destruct v.
  - apply then_post; [now apply by_locking| |easy]. intros _ _ q L F. left. simpl.
    destruct (together_spec l p q); tauto.
  - set (y := remember _ No x). assert (D : doomed l y).
    { left. exists p. split; [easy|left; split; [now apply New|]]. left. exists (first l p).
      destruct Planned as (_ & _ & P). destruct (P p) as (L1 & F1 & _); auto. repeat split; auto.
      simpl. unfold keeps_vote. rewrite F1, Nat.eqb_refl, orb_true_r.
      destruct (together_spec l p (first l p)); [easy|tauto]. }
    apply then_post; try easy. now apply by_remember.
Qed.

Lemma by_recall x p : invariant x -> allowed all_rules l x (Recall p) = true ->
  advances x (effect all_rules l x (Recall p)).
Proof.
  simpl. intros I A. guards. pose proof (by_fence x p I H) as A. destruct (A) as [J _].
  unfold held in H0. rewrite <- (fence_locks x p) in H0. set (y := fence p x) in *.
  assert (Y : taken y p -> advances x (post (Voted (first l p) true) y)).
  { intros T. apply then_post; try easy. intros _ _ q L F. now apply (taken_together l y J p q). }
  pose proof (votes_are_true l y J p) as V. pose proof (lock_was_taken y p J) as T.
  destruct (locks y p); [|now apply Y, T..]. rewrite orb_false_r in H0.
  destruct (votes y p); simpl in V; try tauto. apply then_post; simpl; auto.
Qed.

Lemma by_decision x c f : invariant x -> means l x (Propose c f) ->
  advances x (effect all_rules l x (Decide c f)).
Proof.
  intros I M. simpl. destruct Planned as [L _]. destruct (locks x 0) eqn:E.
  - apply then_post; [now apply by_fence| |easy]. intros J _.
    pose proof (votes_are_true l _ J 0) as V. pose proof (fenced_without_lock x 0 I L E).
    pose proof home_keeps_vote. destruct (votes (fence 0 x) 0); simpl in *; tauto.
  - pose proof (held_is_open l x I 0 E) as Open.
    assert (A : advances x (release 0 c x)).
    { apply by_release; auto. intros _. destruct c; simpl in M; intuition congruence. }
    assert (F : fates (release 0 c x) 0 = [c]).
    { unfold release, held. rewrite E. cbn. now rewrite Open. }
    set (y := release 0 c x) in *. apply (and_then l x y _ A). intros J _.
    pose proof (fate_means l y J 0 c F) as Fate. apply then_post; [| |easy].
    + unfold note. destruct (votes y 0), c, f; try (now apply stands_still);
        apply by_remember; try easy; intros G q <-%Nat.eqb_eq; apply (vote_stays l y _ _ _ G);
        simpl; auto. split; [right; now rewrite F|easy].
    + intros _ G. apply (message_stays l y _ _ G). now destruct c.
  - apply then_post; [now apply stands_still| |easy]. intros _ _. now apply (row_is_home l x I 0).
Qed.

Lemma by_carry x p c : invariant x -> p < size l -> means l x (Carry c) ->
  advances x (effect all_rules l x (Release p c)).
Proof.
  intros I L M. apply then_post; [| |easy].
  - apply by_release; auto. intros H%(held_is_open l x I). destruct c; auto.
    destruct M as [|C]; auto. now rewrite C in H.
  - intros J G. destruct c; [|easy]. apply (message_stays l _ _ _ G) in M. simpl in *.
    destruct (fate_of_taken l _ p J) as [[]|[_ D]]; [| |easy|destruct (not_both l _ J M D)].
    + apply (commit_needs_all l _ J); auto.
    + unfold release. destruct (held_spec x p); [|easy]. simpl. unfold set.
      rewrite Nat.eqb_refl. now destruct (p =? 0).
Qed.

Lemma by_action x e : invariant x -> allowed all_rules l x e = true ->
  advances x (effect all_rules l x e).
Proof.
  intros I A. pose proof (messages_are_true l x I) as True_.
  assert (V : voting x = true -> coordinator x = Voting).
  { unfold voting. now destruct (coordinator x). }
  assert (Read : forall m, has x m = true -> means l x m) by (intros m ?%has_in; auto).
  destruct e; try (now apply by_vote); try (now apply by_recall); simpl in A.
  - (* Send *) guards. apply by_post; simpl; auto.
  - (* Commit *) guards. rewrite every_spec, negb_true_iff in *.
    assert (All : may_commit l x) by (intros p L; split; [now apply (Read _ (H0 p L))|easy]).
    repeat apply then_post; simpl; auto. apply by_enter; auto.
  - (* Undo *) guards.
    assert (E : advances x (enter Aborting x)) by (apply by_enter; now auto).
    assert (D : doomed l (enter Aborting x)).
    { apply orb_prop in H0 as [Late|(p & L & Why)%some_spec]; [now apply late_is_doomed|].
      apply orb_prop in Why as [D%Read|N]; [now apply (stays_doomed l x); [apply E|]|].
      rewrite negb_true_iff, <- not_true_iff_false, has_in in N. left. exists p.
      split; [easy|left; split; [|now right]]. intros T. now apply N, (taken_was_sent l x I). }
    apply (and_then l x _ _ E). intros J _. apply then_post; [now apply by_post| |easy].
    intros _ G. left. exact (stays_doomed l _ _ G D).
  - (* GiveUp *) apply then_post; simpl; auto. apply by_enter; now auto.
  - (* Report *) apply Read in A. apply by_post; destruct commit; simpl; auto.
  - (* Finish *) apply by_post; auto. destruct commit.
    + pose proof (commit_needs_all l x I) as All. apply orb_prop in A as [C%Read|A]; [simpl; auto|].
      apply andb_prop in A as [Early%negb_true_iff A]. rewrite every_spec in A. intros p L.
      destruct (orb_prop _ _ (A p L)) as [C%Read|C%Read]; [|apply All; auto; left]; now destruct p.
    + apply orb_prop in A as [Late|A]; [left; now apply late_is_doomed|].
      apply some_spec in A as ([|p] & L & [|C]%Read); simpl; auto. right. left. now apply C.
  - (* UndoOrphans *) apply Read in A. now apply by_post.
  - (* Forward *) rewrite orb_false_r in A. apply Read in A. apply by_post; destruct r; simpl; auto.
  - (* SendEnd *) apply andb_prop in A as [C%Read A]. rewrite every_spec in A.
    apply by_post; auto. intros [|p] L; [easy|exact (Read _ (A _ L))].
  - (* Check *) guards. apply then_post; [now apply by_fence| |easy]. intros J G.
    destruct (locks x p) eqn:E; [now apply fenced_without_lock|apply (message_stays l x _ _ G)..].
    + destruct p; now left.
    + now destruct (row_is_home l x I p E) as [-> ?].
  - (* Decide *) apply by_decision; auto.
  - (* Release *) guards. apply by_carry; auto.
  - (* Drop *) apply Read in A. simpl.
    destruct (locks x 0) eqn:E; [now apply stands_still..|now apply by_drop].
  - (* Forget *) now apply by_remember.
Qed.
End OneAttempt.
