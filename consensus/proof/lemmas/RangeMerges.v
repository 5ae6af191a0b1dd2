(* The merge protocol [R-4]: once a merge is committed, the log of the right range ends at the
   freeze for good, and no other merge absorbs that range. *)
Require Export RangeSteps.

Section Table.
Variable E : nat -> nat -> entry.
Notation D r i := (desc (E r i)).
Notation Head s r := (D r (size s r)).

(* The range l has never abandoned the merge with q at the generation g. *)
Definition upheld s l q g := forall i, Has s l i -> note (D l i) <> Some (q, g, true).

Record merging s : Prop := {
  reached_size : forall r, reached s r <= size s r;
  bounds : forall r i, Has s r i -> lo (D r i) <= hi (D r i);
  gen_grows : forall r i j, 0 < i <= j -> j <= size s r ->
    gen (D r i) < gen (D r j) \/ D r i = D r j;
  noted_real : forall l i q g b, Has s l i -> note (D l i) = Some (q, g, b) ->
    exists j, Has s q j /\ gen (D q j) = g /\ frozen_by (D q j) = None;
  noted_new : forall l q g b, 0 < size s l -> note (Head s l) = Some (q, g, b) ->
    ~ In q (absorbed (Head s l));
  thaw_after_abandon : forall q j l g, 0 < j < size s q -> Frozen (D q j) l g ->
    exists i, Has s l i /\ note (D l i) = Some (q, g, true);
  end_after_thaw : forall l i q g, Has s l i -> note (D l i) = Some (q, g, true) ->
    note (Head s l) = Some (q, g, true) \/ released E s q l g;
  vouched_real : forall l n q j, In [l; n; q; j] (vouched s) ->
    Has s q j /\ 0 < size s l /\ n <= gen (Head s l);
  vouched_upheld : forall l q j g, In [l; gen (Head s l); q; j] (vouched s) ->
    note (Head s l) = Some (q, g, false) -> Frozen (D q j) l g -> upheld s l q g;
  merged_upheld : forall l i q j, Has s l i -> cmd (E l i) = Merge q j ->
    Has s q j /\ In q (absorbed (Head s l)) /\ exists g, Frozen (D q j) l g /\ upheld s l q g }.

Lemma upheld_last s l q j g : merging s -> Has s q j -> Frozen (D q j) l g -> upheld s l q g ->
  size s q = j.
Proof.
  intros M H F U. destruct (Nat.eq_dec (size s q) j); auto.
  destruct (thaw_after_abandon s M q j l g) as (i & I & N); [lia|auto|]. now destruct (U i).
Qed.

(* The log of an absorbed range ends at the position that the merge names. *)
Lemma merged_last s l i q j : merging s -> Has s l i -> cmd (E l i) = Merge q j ->
  size s q = j /\ 0 < j /\ frozen_by (D q j) = Some l.
Proof.
  intros M H C. destruct (merged_upheld s M l i q j H C) as (Q & _ & g & F & U).
  split; [eapply upheld_last; eauto|tauto].
Qed.

Section Commit.
Variables (s t : state) (r : nat) (c : command).
Hypotheses (M : merging s) (C : commits E s t r c).
Notation New := (D r (S (size s r))).

Lemma size_grows q : size s q <= size t q.
Proof. pose proof (new_size _ _ _ _ _ C). destruct (other_sizes _ _ _ _ _ C q); subst; lia. Qed.

Lemma has_cases q i : Has t q i -> Has s q i \/ (q = r /\ i = S (size s r)) \/
  i = 1 /\ size s q = 0 /\ exists k, c = Split k q /\ E q 1 = child_entry E s r k.
Proof.
  pose proof (new_size _ _ _ _ _ C). intros I.
  destruct (other_sizes _ _ _ _ _ C q) as [->|[?|(? & ? & ?)]]; try lia.
  right; right. repeat split; auto; lia.
Qed.

Lemma head_cases q : 0 < size s q -> q = r \/ q <> r /\ size t q = size s q.
Proof. destruct (other_sizes _ _ _ _ _ C q); lia. Qed.

Lemma gen_step : gen (Head s r) < gen New \/ New = Head s r.
Proof. destruct (changes _ _ _ _ _ C); simpl; auto; lia. Qed.

(* A merge that the left range has not abandoned stays so, unless this commit abandons it. *)
Lemma upheld_stays l q g : 0 < size s l -> upheld s l q g ->
  (l = r -> note New <> Some (q, g, true)) -> upheld t l q g.
Proof. intros P U N i I. destruct (has_cases l i I) as [?|[[-> ->]|?]]; auto; lia. Qed.

Lemma commit_noted_real l i q g b : Has t l i -> note (D l i) = Some (q, g, b) ->
  exists j, Has s q j /\ gen (D q j) = g /\ frozen_by (D q j) = None.
Proof.
  intros I N. pose proof (is_range _ _ _ _ _ C) as P.
  destruct (has_cases l i I) as [?|[[-> ->]|(-> & _ & k & _ & K)]].
  - eapply noted_real; eauto.
  - pose proof (fun b => noted_real s M r (size s r) q g b ltac:(lia)) as O.
    destruct (changes _ _ _ _ _ C); simpl in N; eauto; inversion N; subst; eauto.
  - now rewrite K in N.
Qed.

Lemma commit_thaw q j l g : 0 < j < size t q -> Frozen (D q j) l g ->
  exists i, Has s l i /\ note (D l i) = Some (q, g, true).
Proof.
  intros J F. destruct (lt_dec j (size s q)); [apply (thaw_after_abandon s M q j); auto; lia|].
  pose proof (new_size _ _ _ _ _ C).
  assert (q = r /\ j = size s r) as [-> ->] by (destruct (other_sizes _ _ _ _ _ C q); subst; lia).
  destruct F as [F G].
  destruct (changes _ _ _ _ _ C) as [| | | | | | |l' g' i I N [F' G']|l' g' i I N G'|];
    try congruence.
  - assert (l' = l /\ g' = g) as [-> ->] by (split; congruence). eauto.
  - destruct (noted_real s M _ _ _ _ _ I N) as (m & Hm & Gm & Fm).
    destruct (gen_grows s M r m (size s r)); lia || congruence.
Qed.

Lemma commit_merged l i q j : Has t l i -> cmd (E l i) = Merge q j ->
  Has s q j /\ In q (absorbed (Head t l)) /\ exists g, Frozen (D q j) l g /\ upheld t l q g.
Proof.
  intros I K. pose proof (is_range _ _ _ _ _ C) as P. pose proof (new_size _ _ _ _ _ C) as Z.
  destruct (has_cases l i I) as [O|[[-> ->]|(-> & _ & k & _ & B)]]; [| |now rewrite B in K].
  - destruct (merged_upheld s M l i q j O K) as (Q & A & g & F & U). repeat split; try lia.
    + destruct (head_cases l) as [->|[_ ->]]; auto; [lia|].
      rewrite Z. destruct (changes _ _ _ _ _ C); simpl; auto.
    + exists g. split; auto. apply upheld_stays; auto; [lia|]. intros -> N.
      pose proof (fun b => noted_new s M r q g b P) as W.
      destruct (changes _ _ _ _ _ C); simpl in N; try (eapply W; eassumption); inversion N; subst.
      eapply W; eassumption.
  - rewrite (new_cmd _ _ _ _ _ C) in K. pose proof (changes _ _ _ _ _ C) as X. rewrite K in X.
    rewrite Z. inversion X as [| | | | |q0 j0 g T O Q F B V Y N| | | |]; subst q0 j0.
    split; auto. split; [now left|]. exists g. split; auto.
    apply upheld_stays; eauto using vouched_upheld. now rewrite <- N.
Qed.

Lemma commit_merging : merging t.
Proof.
  pose proof (is_range _ _ _ _ _ C) as P. pose proof (new_size _ _ _ _ _ C) as Z.
  pose proof size_grows as G. pose proof (changes _ _ _ _ _ C) as X.
  constructor; unfold released; rewrite ?(same_vouched _ _ _ _ _ C), ?(same_reached _ _ _ _ _ C).
  - intros q. pose proof (reached_size s M q). specialize (G q). lia.
  - intros q i I. pose proof (bounds s M r (size s r) ltac:(lia)).
    destruct (has_cases q i I) as [?|[[-> ->]|(-> & _ & k & K & ->)]]; [now apply (bounds s)| |].
    + destruct X; simpl; try lia. pose proof (bounds s M q j); lia.
    + rewrite K in X. inversion X. simpl. lia.
  - intros q i j I J. destruct (Nat.eq_dec i j) as [->|]; auto.
    destruct (has_cases q j) as [?|[[-> ->]|?]]; try lia; [apply (gen_grows s); auto; lia|].
    destruct (gen_grows s M r i (size s r)) as [?| ->]; try lia;
      destruct gen_step as [?| ->]; auto; lia.
  - intros l i q g b I N. destruct (commit_noted_real _ _ _ _ _ I N) as (j & ? & ?).
    exists j. specialize (G q). split; auto; lia.
  - intros l q g b L. destruct (other_sizes _ _ _ _ _ C l) as [->|[S|(_ & -> & k & _ & ->)]].
    + rewrite Z. pose proof (fun b => noted_new s M r q g b P) as W.
      destruct X; simpl; eauto; intros [= -> ? ?]; subst; eauto.
    + rewrite S in *. now apply noted_new.
    + discriminate.
  - intros q j l g J F. destruct (commit_thaw _ _ _ _ J F) as (i & ? & ?).
    exists i. specialize (G l). split; auto; lia.
  - intros l i q g I N. destruct (has_cases l i I) as [O|[[-> ->]|(-> & _ & k & _ & K)]].
    + destruct (end_after_thaw s M l i q g O N) as [H|]; auto.
      destruct (head_cases l) as [->|[_ ->]]; auto; [lia|]. rewrite Z.
      destruct X; simpl; auto; try congruence.
      right. assert (q0 = q /\ g0 = g) as [-> ->] by (split; congruence). assumption.
    + rewrite Z. auto.
    + now rewrite K in N.
  - intros l n q j V. destruct (vouched_real s M _ _ _ _ V) as (Q & L & N).
    pose proof (G q). pose proof (G l). repeat split; try lia.
    destruct (head_cases l L) as [->|[_ ->]]; auto. rewrite Z. destruct gen_step as [?| ->]; lia.
  - intros l q j g V N F. destruct (vouched_real s M _ _ _ _ V) as (Q & L & B).
    destruct (head_cases l L) as [->|[? S]].
    + rewrite Z in *. destruct gen_step as [?|S]; [lia|].
      apply upheld_stays; [auto| |congruence]. rewrite S in *. eapply vouched_upheld; eauto.
    + rewrite S in *. apply upheld_stays; [auto|eapply vouched_upheld; eauto|tauto].
  - intros l i q j I K. destruct (commit_merged _ _ _ _ I K) as [? ?].
    specialize (G q). split; auto; lia.
Qed.
End Commit.

(* A current leader of the right range cannot vouch for a freeze whose merge has ended. *)
Lemma vouch_merging s l i q j : merging s -> Has s l i -> Has s q j -> reached s q <= j ->
  merging (State (size s) (logs s) (written s) ([l; gen (D l i); q; j] :: vouched s)
                 (reached s) (images s)).
Proof.
  intros M L Q R. constructor; try apply M; simpl.
  - intros l' n q' j' [[= <- <- <- <-]|V]; [|now apply M].
    destruct (gen_grows s M l i (size s l)) as [?| ->]; lia.
  - intros l' q' j' g [[= <- _ <- <-]|V]; [|now apply (vouched_upheld s M)].
    intros N F m I A. destruct (end_after_thaw s M l m q g I A) as [?|(x & X & G & T)].
    + congruence.
    + destruct (gen_grows s M q x j) as [?|S]; try lia. now rewrite S in T.
Qed.

Lemma become_merging s n x : merging s -> (forall r, applied x r <= size s r) ->
  merging (become s n x).
Proof.
  intros M A. constructor; try apply M; simpl.
  - intros r. apply Nat.max_lub; [apply M|apply A].
  - intros l i q g I N. destruct (end_after_thaw s M l i q g I N) as [?|(m & ? & ?)]; auto.
    right. exists m. simpl. split; auto; lia.
Qed.
End Table.
