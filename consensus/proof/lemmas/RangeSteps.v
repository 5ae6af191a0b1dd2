(* What a commit does to the logs of ranges, as a relation.

   Logs only grow. So all invariants speak of a table E of entries that agrees with the logs as far
   as they go. One table then serves the states before and after a step. *)
Require Export Lia Ranges.
Export Ranges.

(* Turns the boolean facts among the hypotheses into propositions. *)
Ltac facts := repeat match goal with
  | H : _ && _ = true |- _ => apply andb_prop in H; destruct H
  | H : negb _ = true |- _ => apply negb_true_iff in H
  | H : (_ =? _) = true |- _ => apply Nat.eqb_eq in H
  | H : (_ =? _) = false |- _ => apply Nat.eqb_neq in H
  | H : (_ <=? _) = true |- _ => apply Nat.leb_le in H
  | H : (_ <? _) = true |- _ => apply Nat.ltb_lt in H
  end.
(* Decides which place of an updated function is meant. *)
Ltac places := unfold set in *; repeat match goal with
  | |- context [?a =? ?b] => destruct (Nat.eqb_spec a b)
  | H : context [if ?a =? ?b then _ else _] |- _ => destruct (Nat.eqb_spec a b)
  end.

Notation Has s r i := (0 < i <= size s r).
Notation Owns d k := (lo d <= k < hi d).
Notation Frozen d l g := (frozen_by d = Some l /\ gen d = S g).

Lemma owns_iff d k : owns d k = true <-> Owns d k.
Proof. unfold owns. rewrite andb_true_iff, Nat.leb_le, Nat.ltb_lt. tauto. Qed.
Lemma thawed_iff d : thawed d = true <-> frozen_by d = None.
Proof. unfold thawed. destruct (frozen_by d); split; congruence. Qed.
Lemma frozen_iff d l g : frozen_from d l g = true <-> Frozen d l g.
Proof.
  unfold frozen_from. destruct (frozen_by d); rewrite ?andb_true_iff, ?Nat.eqb_eq;
    intuition congruence.
Qed.
Lemma gave_up_note d q g : gave_up d q g = true -> note d = Some (q, g, true).
Proof. unfold gave_up. destruct (note d) as [[[x y] []]|]; intros; facts; congruence. Qed.

Definition agrees (E : nat -> nat -> entry) s := forall r i, Has s r i -> logs s r i = E r i.

Section Table.
Variable E : nat -> nat -> entry.
Notation D r i := (desc (E r i)).

Definition next d n f := Descriptor (lo d) (hi d) (S (gen d)) n f (absorbed d).

(* The range r has had a thaw for l and g applied: no freeze from g can be in force any more. *)
Definition released s r l g := exists m, 0 < m <= reached s r /\ g < gen (D r m) /\
  ~ Frozen (D r m) l g.

(* The commands that the range r may execute with the descriptor d, and their results. *)
Inductive change s r d : command -> descriptor -> Prop :=
| by_put k v : frozen_by d = None -> Owns d k -> change s r d (Put k v) d
| by_renew : frozen_by d = None -> change s r d Renew (next d (note d) None)
| by_split k q : frozen_by d = None -> lo d < k < hi d -> size s q = 0 ->
    change s r d (Split k q) (Descriptor (lo d) k (S (gen d)) (note d) None (absorbed d))
| by_begin q j : frozen_by d = None -> note d = None -> Has s q j -> frozen_by (D q j) = None ->
    ~ In q (absorbed d) -> change s r d (Begin q j) (next d (Some (q, gen (D q j), false)) None)
| by_freeze l : frozen_by d = None -> note d = None ->
    change s r d (Freeze l) (next d None (Some l))
| by_merge q j g : frozen_by d = None -> note d = Some (q, g, false) -> Has s q j ->
    Frozen (D q j) r g -> hi d = lo (D q j) -> In [r; gen d; q; j] (vouched s) ->
    change s r d (Merge q j)
      (Descriptor (lo d) (hi (D q j)) (S (max (gen d) (gen (D q j)))) None None (q :: absorbed d))
| by_abandon q g : frozen_by d = None -> note d = Some (q, g, false) ->
    change s r d Abandon (next d (Some (q, g, true)) None)
| by_thaw l g j : Has s l j -> note (D l j) = Some (r, g, true) -> Frozen d l g ->
    change s r d (Thaw l g) (next d (note d) None)
| by_early_thaw l g j : Has s l j -> note (D l j) = Some (r, g, true) -> gen d = g ->
    change s r d (Thaw l g) (next d (note d) (frozen_by d))
| by_end q g : frozen_by d = None -> note d = Some (q, g, true) -> released s q r g ->
    change s r d (End q g) (next d None None).

Definition child_entry s r k := let d := D r (size s r) in
  Entry (Born r (S (size s r))) (Descriptor k (hi d) (S (gen d)) None None []) (written s).

(* The state t follows from s by the commit of c in the range r. *)
Record commits s t r c : Prop := {
  is_range : 0 < size s r;
  changes : change s r (D r (size s r)) c (D r (S (size s r)));
  new_cmd : cmd (E r (S (size s r))) = c;
  new_history : history (E r (S (size s r))) = written t;
  new_written : written t = put c (written s);
  new_size : size t r = S (size s r);
  new_child : forall k q, c = Split k q -> size t q = 1 /\ E q 1 = child_entry s r k;
  other_sizes : forall q, q = r \/ size t q = size s q \/
    size s q = 0 /\ size t q = 1 /\ exists k, c = Split k q /\ E q 1 = child_entry s r k;
  same_vouched : vouched t = vouched s;
  same_reached : reached t = reached s;
  same_images : images t = images s }.

Lemma after_change s r c e : agrees E s -> (forall q, reached s q <= size s q) ->
  (forall l g q j, In [l; g; q; j] (vouched s) -> Has s q j) ->
  forall d, proposable s r d c = true -> after s r d c = Some e -> change s r d c e.
Proof.
  intros A R V d P F. unfold after, proposable, has, desc_at in *.
  destruct c; facts; try match goal with H : thawed d = true |- _ => apply thawed_iff in H end.
  - inversion F; subst. constructor; [|apply owns_iff]; auto.
  - rewrite P in F. inversion F. now constructor.
  - assert (G : (need (lo d <? k) && (k <? hi d);
      Some (Descriptor (lo d) k (S (gen d)) (note d) None (absorbed d))) = Some e)
      by (destruct (note d) as [[[x y] []]|]; congruence).
    destruct (_ && _) eqn:B in G; inversion G. facts. constructor; auto.
  - discriminate.
  - rewrite A in F by lia. destruct (note d) eqn:N; [discriminate|].
    destruct (_ && _) eqn:B in F; inversion F. facts. constructor; auto.
    + now apply thawed_iff.
    + intros I. rewrite <- not_true_iff_false, existsb_exists in H0. eauto using Nat.eqb_refl.
  - destruct (note d) eqn:N; inversion F. now constructor.
  - apply existsb_exists in H0 as (a & I & Y). destruct (nodes_eq _ _); [subst a|discriminate].
    rewrite A in F by eauto. destruct (note d) as [[[x g] []]|] eqn:N; try discriminate.
    destruct (_ && _) eqn:B in F; inversion F. facts. subst x.
    apply by_merge with g; eauto. now apply frozen_iff.
  - destruct (note d) as [[[x g] []]|] eqn:N; inversion F. now constructor.
  - apply existsb_exists in P as (j & I & G). apply in_seq in I. rewrite A in G by lia.
    apply gave_up_note in G. destruct (frozen_from d l g) eqn:B.
    + inversion F. apply by_thaw with j; [lia|auto|now apply frozen_iff].
    + destruct (Nat.eqb_spec (gen d) g); inversion F. apply by_early_thaw with j; auto; lia.
  - destruct (gave_up d q g) eqn:G; inversion F. apply gave_up_note in G. constructor; auto.
    apply existsb_exists in H0 as (m & I & B). apply in_seq in I. specialize (R q).
    rewrite A in B by lia. facts. exists m. rewrite <- frozen_iff. repeat split; lia || congruence.
Qed.

Lemma agrees_append s r e : agrees E (append s r e) -> agrees E s /\ E r (S (size s r)) = e.
Proof.
  intros A. split; [intros q i H|]; rewrite <- A; simpl; places; subst; auto; try lia.
Qed.

Lemma agrees_before s a t : effect s a = Some t -> agrees E t -> agrees E s.
Proof.
  destruct a; simpl; intros F A.
  - destruct (after _ _ _ _); inversion F; subst.
    destruct c; repeat apply agrees_append, proj1 in A; exact A.
  - inversion F; subst; exact A.
  - inversion F; subst; exact A.
  - destruct (nth_error _ _); [destruct (_ <? _)|]; inversion F; subst; exact A.
  - inversion F; subst; exact A.
  - destruct (nth_error _ _); inversion F; subst; exact A.
Qed.

Lemma effect_commits s t r i c e : 0 < size s r -> agrees E t ->
  after s r (desc_at s r (size s r)) c = Some e -> change s r (D r (size s r)) c e ->
  effect s (Commit r i c) = Some t -> commits s t r c.
Proof.
  intros P A F C T. pose proof (agrees_before _ _ _ T A) as B.
  simpl in T. rewrite F in T. clear F. injection T as <-.
  destruct c; try (apply agrees_append in A as [_ A]; constructor; rewrite ?A; simpl; auto;
    try discriminate; intros; places; auto; lia).
  apply agrees_append in A as [A K]. apply agrees_append in A as [_ A].
  assert (size s child = 0 /\ gen e = S (gen (D r (size s r)))) as [Z G] by now inversion C.
  assert (K' : E child 1 = child_entry s r k).
  { unfold child_entry. simpl in K. unfold desc_at in K. rewrite B, G in K by lia.
    places; subst; try lia. now rewrite Z in K. }
  clear K. constructor; rewrite ?A; simpl; auto.
  - places; subst; lia.
  - intros k' q [= <- <-]. split; auto. places; subst; lia.
  - intros q. places; subst; auto; try lia. right; right. rewrite Z. eauto.
Qed.
End Table.
