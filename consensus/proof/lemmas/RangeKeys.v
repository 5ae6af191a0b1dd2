(* How a key passes from range to range in the committed logs. One range has it at a time, with all
   its writes, and nobody can apply the entry that takes it before the entry that gives it up. *)
Require Export RangeMerges.

Lemma prefix_same {A} (l : list A) : prefix l l.
Proof. now exists []. Qed.

Section Table.
Variable E : nat -> nat -> entry.
Notation D r i := (desc (E r i)).
Notation W r i := (history (E r i)).
Notation Head s r := (D r (size s r)).

(* The positions p include the split of each child, and the freeze of each merge, among them. *)
Definition closed s (p : nat -> nat) := forall r i, Has s r i -> i <= p r ->
  match cmd (E r i) with Born q j | Merge q j => j <= p q | _ => True end.
(* Nobody applies the entry j of q before somebody has applied the entry i of r. *)
Definition precedes s r i q j := forall p, closed s p -> j <= p q -> i <= p r.
Definition live s q := 0 < size s q /\ forall l i j, Has s l i -> cmd (E l i) <> Merge q j.

(* How the entry after i gets its keys and their writes. *)
Definition continues s r i := let d := D r i in let e := D r (S i) in
  let same c := forall k, Owns d k -> W r (S i) k = put c (W r i) k in
  match cmd (E r (S i)) with
  | Born _ _ => False
  | Split m q => q <> r /\ 0 < size s q /\ cmd (E q 1) = Born r (S i) /\ W q 1 = W r (S i) /\
      lo e = lo d /\ hi e = m /\ lo (D q 1) = m /\ hi (D q 1) = hi d /\ lo d < m < hi d /\
      same Renew
  | Merge q j => q <> r /\ lo e = lo d /\ hi d = lo (D q j) /\ hi e = hi (D q j) /\ same Renew /\
      forall k, Owns (D q j) k -> W r (S i) k = W q j k
  | Put k v => lo e = lo d /\ hi e = hi d /\ Owns d k /\ same (Put k v)
  | _ => lo e = lo d /\ hi e = hi d /\ same Renew
  end.

Record passing s : Prop := {
  one_owner : forall r q k, live s r -> live s q -> Owns (Head s r) k -> Owns (Head s q) k -> r = q;
  owner_has_all : forall r k, live s r -> Owns (Head s r) k -> W r (size s r) k = written s k;
  history_prefix : forall r i k, Has s r i -> prefix (W r i k) (written s k);
  owner_is_last : forall r i q k, Has s r i -> Owns (D r i) k -> frozen_by (D r i) = None ->
    live s q -> Owns (Head s q) k -> r = q /\ i = size s q \/ precedes s r (S i) q (size s q);
  in_order : forall r i q j k, Has s r i -> Has s q j -> Owns (D r i) k -> Owns (D q j) k ->
    frozen_by (D r i) = None -> precedes s r (S i) q j \/ prefix (W q j k) (W r i k) /\
      (frozen_by (D q j) = None -> q = r \/ precedes s q (S j) r i);
  chained : forall r i, 0 < i < size s r -> continues s r i }.

Section Commit.
Variables (s t : state) (r : nat) (c : command).
Hypotheses (M : merging E s) (P : passing s) (C : commits E s t r c).
Let M' := commit_merging E s t r c M C.
Let grows := size_grows E s t r c C.
Let cases := has_cases E s t r c C.
Let R := is_range _ _ _ _ _ C.
Let Z := new_size _ _ _ _ _ C.

Lemma precedes_stays a i b j : precedes s a i b j -> precedes t a i b j.
Proof. intros H p K. apply H. intros q m I. apply K. pose proof (grows q). lia. Qed.

Lemma live_before q : live t q -> 0 < size s q -> live s q.
Proof. intros [_ L] Q. split; auto. intros l i j I. apply L. pose proof (grows l). lia. Qed.

Lemma committer_live : live s r.
Proof.
  split; auto. intros l i j I K. pose proof (grows l).
  destruct (merged_last E s l i r j M I K). destruct (merged_last E t l i r j M'); auto; lia.
Qed.

(* The range that a merge absorbs is live until then, and the merge names its last entry. *)
Lemma right_live q j : c = Merge q j -> live s q /\ size s q = j /\ q <> r /\ ~ live t q.
Proof.
  intros K. pose proof (changes _ _ _ _ _ C) as X. pose proof (new_cmd _ _ _ _ _ C) as N.
  rewrite K in X, N. inversion X as [| | | | |? ? g T O Q F| | | |]; subst q0 j0.
  assert (S : size s q = j) by (eapply upheld_last; eauto using vouched_upheld).
  repeat split; auto; try lia.
  - intros l i m I B. destruct (merged_last E s l i q m M I B) as (? & _ & ?).
    assert (l = r) as -> by (destruct F; congruence).
    apply (noted_new E s M r q g false R O). eapply merged_upheld; eauto.
  - intros ->. destruct F. congruence.
  - intros [_ L]. apply (L r (Datatypes.S (size s r)) j); auto; lia.
Qed.

Definition fresh q i := Has t q i /\ size s q < i.

Lemma fresh_head q i : fresh q i -> i = size t q /\ W q i = written t.
Proof.
  intros [I F]. destruct (cases q i I) as [?|[[-> ->]|(-> & _ & k & K & B)]]; [lia| |].
  - split; [lia|apply C].
  - destruct (new_child _ _ _ _ _ C k q K). now rewrite B, (new_written _ _ _ _ _ C), K.
Qed.

Lemma fresh_apart a i b j k : fresh a i -> fresh b j -> Owns (D a i) k -> Owns (D b j) k -> a = b.
Proof.
  intros [I ?] [J ?]. pose proof (changes _ _ _ _ _ C) as X.
  destruct (cases a i I) as [?|[[-> ->]|(-> & _ & m & K & ->)]]; [lia| |];
    (destruct (cases b j J) as [?|[[-> ->]|(-> & _ & m' & K' & ->)]]; [lia| |]);
    try congruence; destruct X; try discriminate; simpl; [injection K'|injection K]; lia.
Qed.

(* Each key of a new entry comes from a live range, whose last entry precedes the new one. *)
Lemma fresh_source q i k : fresh q i -> Owns (D q i) k -> exists o,
  live s o /\ Owns (Head s o) k /\ (o = r \/ ~ live t o) /\ precedes t o (size s o) q i /\
  (frozen_by (Head s o) = None -> precedes t o (S (size s o)) q i).
Proof.
  intros [I F] O. pose proof (changes _ _ _ _ _ C) as X. pose proof committer_live as L.
  destruct (cases q i I) as [?|[[-> ->]|(-> & _ & m & K & B)]]; [lia| |].
  - assert (Owns (Head s r) k \/ exists q j, c = Merge q j /\ Owns (D q j) k /\
              frozen_by (D q j) = Some r) as [?|(q & j & K & Q & Y)].
    { clear - X O. destruct X; simpl in O; try (left; lia).
      destruct (lt_dec k (lo (D q j))); [left; lia|right]. exists q, j. intuition lia. }
    + exists r. unfold precedes. intuition lia.
    + destruct (right_live q j K) as (? & <- & ? & ?). exists q. intuition try congruence.
      intros p U V. specialize (U r (S (size s r)) ltac:(lia) V).
      now rewrite (new_cmd _ _ _ _ _ C), K in U.
  - assert (Y : precedes t r (S (size s r)) q 1).
    { intros p U V. specialize (U _ _ I V). now rewrite B in U. }
    rewrite B in O. rewrite K in X. inversion X. simpl in O. exists r. intuition try lia.
    intros p U V. specialize (Y p U V). lia.
Qed.

Lemma old_before_fresh a i q j k : Has s a i -> Owns (D a i) k -> frozen_by (D a i) = None ->
  fresh q j -> Owns (D q j) k -> precedes t a (S i) q j.
Proof.
  intros I O T F Q. destruct (fresh_source q j k F Q) as (o & L & K & _ & B & B').
  destruct (owner_is_last s P a i o k I O T L K) as [[-> ->]|H]; auto.
  apply precedes_stays in H. intros p U V. auto.
Qed.

Lemma live_cases q : live t q -> fresh q (size t q) \/ live s q /\ size t q = size s q /\ q <> r.
Proof.
  intros L. pose proof (proj1 L). pose proof (grows q).
  destruct (lt_dec (size s q) (size t q)); [left; split; lia|right].
  split; [apply live_before; auto; lia|]. split; [|intros ->]; lia.
Qed.

Lemma fresh_alone q i o k : fresh q i -> Owns (D q i) k -> live t o -> Owns (Head t o) k -> q = o.
Proof.
  intros F Q L O. destruct (live_cases o L) as [G|(L' & S & N)]; [eapply fresh_apart; eauto|].
  rewrite S in O. destruct (fresh_source q i k F Q) as (x & X & K & Y & _).
  rewrite (one_owner s P x o k) in Y; tauto.
Qed.

Lemma old_or_fresh q i : Has t q i -> Has s q i \/ fresh q i.
Proof. unfold fresh. lia. Qed.

Lemma commit_prefix q i k : Has t q i -> prefix (W q i k) (written t k).
Proof.
  intros I. destruct (old_or_fresh q i I) as [O|F].
  - destruct (history_prefix s P q i k O) as [x H]. rewrite (new_written _ _ _ _ _ C).
    generalize c. intros []; try (now exists x). simpl. places; [|now exists x].
    subst k0. rewrite H. now exists (v :: x).
  - destruct (fresh_head q i F) as [_ ->]. apply prefix_same.
Qed.

Lemma commit_continues : continues t r (size s r).
Proof.
  pose proof (fun k => owner_has_all s P r k committer_live) as A.
  pose proof right_live as L. pose proof (new_child _ _ _ _ _ C) as B. unfold continues.
  rewrite (new_cmd _ _ _ _ _ C), (new_history _ _ _ _ _ C), (new_written _ _ _ _ _ C).
  pose proof R as R'. clear - A L B C P R'.
  destruct (changes _ _ _ _ _ C); simpl;
    try (repeat split; auto; intros; symmetry; now apply A).
  - repeat split; try lia. intros x O. places; now rewrite A.
  - destruct (B k q eq_refl) as [? ->]. simpl.
    repeat split; try lia; [intros ->; lia|]. intros. symmetry. auto.
  - destruct (L q j eq_refl) as (? & <- & ? & _).
    repeat split; auto; intros; symmetry; auto using owner_has_all.
Qed.

Lemma commit_passing : passing t.
Proof.
  constructor.
  - intros a b k A B X Y. destruct (live_cases a A) as [F|(? & Sa & _)].
    { eapply fresh_alone; eauto. }
    destruct (live_cases b B) as [F|(? & Sb & _)]; [symmetry; eapply fresh_alone; eauto|].
    rewrite Sa in X. rewrite Sb in Y. eapply one_owner; eauto.
  - intros q k L O. destruct (live_cases q L) as [F|(L' & S & N)].
    { now destruct (fresh_head _ _ F) as [_ ->]. }
    rewrite S in *. rewrite (owner_has_all s P q k L' O), (new_written _ _ _ _ _ C).
    pose proof (one_owner s P q r k L' committer_live O) as U. clear - U N C.
    destruct (changes _ _ _ _ _ C); auto. simpl. places; subst; tauto.
  - apply commit_prefix.
  - intros a i q k I O T L Q. destruct (old_or_fresh a i I) as [H|F].
    + destruct (live_cases q L) as [F|(L' & S & N)]; [right; eapply old_before_fresh; eauto|].
      rewrite S in *. destruct (owner_is_last s P a i q k); auto using precedes_stays.
    + left. rewrite <- (fresh_alone a i q k); auto. split; auto. now apply fresh_head.
  - intros a i b j k I J A B T. destruct (old_or_fresh a i I) as [H|F].
    + destruct (old_or_fresh b j J) as [G|G]; [|left; eapply old_before_fresh; eauto].
      destruct (in_order s P a i b j k H G A B T) as [?|[? X]]; auto using precedes_stays.
      right. split; auto. intros U. destruct (X U); auto using precedes_stays.
    + right. destruct (fresh_head a i F) as [_ ->]. split; [now apply commit_prefix|]. intros U.
      destruct (old_or_fresh b j J); [right; eapply old_before_fresh|left; eapply fresh_apart];
        eauto.
  - intros q i I. destruct (cases q (S i)) as [O|[[-> [= ->]]|?]]; try lia.
    + pose proof (chained s P q i ltac:(lia)) as K. unfold continues in *.
      destruct (cmd (E q (S i))); auto. pose proof (grows child). intuition lia.
    + apply commit_continues.
Qed.
End Commit.
End Table.
