(* What the stores hold. In every state that a store has had, its replicas have disjoint keys, and
   the rows of each key are those that the log of its replica names at the applied index. *)
Require Export RangeKeys.

Section Table.
Variable E : nat -> nat -> entry.
Notation D r i := (desc (E r i)).
Notation W r i := (history (E r i)).
Notation Keeps a r k := (0 < a r%nat /\ Owns (D r%nat (a r%nat)) k).

Record sound (x : store) : Prop := {
  disjoint : forall r q k, Keeps (applied x) r k -> Keeps (applied x) q k -> r = q;
  right_rows : forall r k, Keeps (applied x) r k -> rows x k = W r (applied x r) k }.
Definition within (x : store) (p : nat -> nat) := forall r, applied x r <= p r.

Record invariant s : Prop := {
  is_merging : merging E s;
  is_passing : passing E s;
  reached_closed : closed E s (reached s);
  stores_sound : forall n x, In x (images s n) -> sound x /\ within x (reached s) }.

Lemma now_sound s n : invariant s -> sound (now s n) /\ within (now s n) (reached s).
Proof.
  intros I. pose proof (stores_sound s I n) as H. unfold now.
  destruct (images s n); simpl in *; auto. repeat split; try intro; simpl; intros; lia.
Qed.

(* A store may take any sound state whose new entries have their causes applied somewhere. *)
Lemma become_invariant s n x : invariant s -> sound x -> within x (size s) ->
  (forall r i, reached s r < i <= applied x r ->
     match cmd (E r i) with Born q j | Merge q j => j <= max (reached s q) (applied x q)
                          | _ => True end) -> invariant (become s n x).
Proof.
  intros I X B K. constructor.
  - apply become_merging; auto. apply I.
  - constructor; apply (is_passing s I).
  - intros r i H L. simpl in *. destruct (le_dec i (reached s r)) as [O|]; [|apply K; lia].
    pose proof (reached_closed s I r i H O). destruct (cmd (E r i)); auto; lia.
  - intros m y H. assert (x = y \/ exists m, In y (images s m)) as [<-|[m' Y]].
    { simpl in H. places; [destruct H|]; eauto. }
    + split; auto. intros r. simpl. lia.
    + destruct (stores_sound s I m' y Y) as [? L]. split; auto. intros r. specialize (L r).
      simpl. lia.
Qed.

Lemma become_within s n x : invariant s -> sound x -> within x (reached s) ->
  invariant (become s n x).
Proof.
  intros I X L. apply become_invariant; auto.
  - intros r. rewrite (L r). apply (reached_size E), I.
  - intros r i. specialize (L r). lia.
Qed.

Definition apply_to x r := let i := S (applied x r) in let a := set (applied x) r i in
  Store match cmd (E r i) with Split _ q => set a q 1 | Merge q _ => set a q 0 | _ => a end
        (put (cmd (E r i)) (rows x)).

Ltac by_history := match goal with H : forall k, _ -> W _ _ k = _ |- _ => apply H; lia end.

(* Applying an entry keeps a store sound, if its own right replica stands at the merge's index. *)
Lemma apply_sound s x r : sound x -> 0 < applied x r -> continues E s r (applied x r) ->
  lo (D r (applied x r)) <= hi (D r (applied x r)) ->
  (forall q j, cmd (E r (S (applied x r))) = Merge q j ->
     applied x q = j /\ 0 < j /\ lo (D q j) <= hi (D q j)) -> sound (apply_to x r).
Proof.
  intros [A B] P K L Q. unfold continues, apply_to in *.
  destruct (cmd (E r (S (applied x r)))) as [m v| |m q| | | |q j| | |]; simpl in K;
    try contradiction; decompose [and] K; clear K.
  3: { constructor; simpl.
    - intros a b k. pose proof (A a r k). pose proof (A b r k). pose proof (A a b k). places;
        subst; lia.
    - intros a k O. places; subst a || auto; [replace (W q 1) with (W r (S (applied x r)))|];
        rewrite (B r) by lia; symmetry; by_history. }
  5: { destruct (Q q j eq_refl) as (<- & ? & ?). constructor; simpl.
    - intros a b k. pose proof (A a r k). pose proof (A b r k). pose proof (A a b k).
      pose proof (A a q k). pose proof (A b q k). places; subst; lia.
    - intros a k O. places; subst a || auto; [lia|]. destruct (lt_dec k (hi (D r (applied x r)))).
      + rewrite (B r) by lia. symmetry. by_history.
      + rewrite (B q) by lia. symmetry. by_history. }
  all: constructor; simpl;
    [intros a b k; pose proof (A a b k); places; subst; lia|intros a k O].
  all: match goal with H : forall k, _ -> W _ (S _) k = _ |- _ => rename H into N end.
  all: unfold set in O |- *; destruct (Nat.eqb_spec a r); [subst a; rewrite N by lia|];
    places; subst; rewrite <- ?B by lia; auto.
  specialize (A a r m). lia.
Qed.

Lemma apply_invariant s n r : invariant s -> let x := now s n in 0 < applied x r < size s r ->
  (forall q j, cmd (E r (S (applied x r))) = Merge q j -> j <= applied x q) ->
  invariant (become s n (apply_to x r)).
Proof.
  intros I x P G. destruct (now_sound s n I) as [X L]. fold x in X, L. clearbody x.
  pose proof (is_merging s I) as M. pose proof (reached_size E s M) as R.
  pose proof (chained E s (is_passing s I) r _ P) as K. apply become_invariant; auto.
  - apply apply_sound with s; auto; [lia|apply (bounds E s M); lia|]. intros q j C.
    destruct (merged_last E s r (S (applied x r)) q j M) as (? & ? & _); [lia|auto|].
    specialize (G q j C). specialize (L q). specialize (R q). pose proof (bounds E s M q j). lia.
  - intros q. specialize (L q). specialize (R q). unfold continues in K. simpl.
    destruct (cmd (E r (S (applied x r)))); places; subst; lia.
  - intros a i H. pose proof (L a). unfold continues in K.
    assert (a = r /\ i = S (applied x r) \/
            i = 1 /\ exists m, cmd (E r (S (applied x r))) = Split m a) as [[-> ->]|(-> & m & C)].
    { simpl in H. destruct (cmd (E r (S (applied x r)))); places; subst; try (left; lia).
      all: right; split; [lia|eauto]. }
    + destruct (cmd (E r (S (applied x r)))) eqn:C; try tauto.
      specialize (G _ _ eq_refl). specialize (L q). lia.
    + simpl. rewrite C in *. destruct K as (? & _ & -> & _). places; lia.
Qed.

Lemma install_invariant s n r y : agrees E s -> invariant s -> sound y -> within y (reached s) ->
  0 < applied y r -> let x := now s n in let d := desc_at s r (applied y r) in
  let apart q := let e := desc_at s q (applied x q) in (hi e <=? lo d) || (hi d <=? lo e) in
  invariant (become s n (Store (set (fun q => if apart q then applied x q else 0) r (applied y r))
                               (fun k => if owns d k then rows y k else rows x k))).
Proof.
  intros A I Y LY P x d apart. destruct (now_sound s n I) as [X L]. fold x in X, L.
  pose proof (reached_size E s (is_merging s I)) as R.
  assert (Hd : d = D r (applied y r)).
  { unfold d, desc_at. rewrite A; auto. specialize (LY r). specialize (R r). lia. }
  set (a := fun q => if apart q then applied x q else 0).
  assert (K : forall q k, Keeps a q k -> a q = applied x q /\ ~ Owns d k).
  { intros q k. unfold a. destruct (apart q) eqn:H; [|lia]. intros O. specialize (L q).
    specialize (R q). unfold apart, desc_at in H. rewrite A in H by lia.
    apply orb_prop in H as [|]; facts; lia. }
  apply become_within; auto.
  - clearbody a d. subst d. constructor; simpl.
    + intros p q k. places; subst; auto; intros U V.
      * apply K in V. lia.
      * apply K in U. lia.
      * apply (disjoint x X p q k); [destruct (K _ _ U) as [<- _]|destruct (K _ _ V) as [<- _]];
          auto.
    + intros q k. places; intros U.
      * subst q. rewrite (proj2 (owns_iff _ _)) by lia. now apply Y.
      * destruct (K _ _ U) as [S N]. rewrite <- owns_iff in N. destruct (owns _ k); [easy|].
        rewrite S in *. now apply X.
  - intros q. simpl. places; subst; auto. unfold a. destruct (apart q); auto; lia.
Qed.

Lemma commit_invariant s t r c : invariant s -> commits E s t r c -> invariant t.
Proof.
  intros [M P K X] C.
  constructor; rewrite ?(same_reached _ _ _ _ _ C), ?(same_images _ _ _ _ _ C);
    eauto using commit_merging, commit_passing.
  intros q i H L. apply K; auto. pose proof (reached_size E s M q). lia.
Qed.

(* [R-1] A command meets the descriptor that its proposer saw, because the generations are equal. *)
Lemma step_commits s t r i c : merging E s -> agrees E t -> allowed s (Commit r i c) = true ->
  effect s (Commit r i c) = Some t -> commits E s t r c.
Proof.
  intros M A G F. pose proof (agrees_before E _ _ _ F A) as B.
  unfold allowed, has in G. facts. pose proof F as T. simpl in T.
  destruct (after _ _ _ _) as [e|] eqn:N; [clear T|discriminate].
  apply effect_commits with i e; auto; [lia|].
  unfold desc_at in N, H0, H1. rewrite !B in * by lia.
  destruct (gen_grows E s M r i (size s r)) as [?|S]; try lia. rewrite S in *.
  apply after_change; auto; [apply M|]. intros. eapply vouched_real; eauto.
Qed.

Lemma step_invariant s a t : invariant s -> agrees E t -> allowed s a = true ->
  effect s a = Some t -> invariant t.
Proof.
  intros I A G F. pose proof (agrees_before E _ _ _ F A) as B. pose proof (is_merging s I) as M.
  destruct a as [r i c|l i q j|n r|n r m age|n r|n age].
  - eauto using commit_invariant, step_commits.
  - injection F as <-. unfold allowed, has, desc_at in *. facts. rewrite B by lia.
    constructor; [now apply vouch_merging|constructor; apply (is_passing s I)|apply I..].
  - injection F as <-. simpl in G. facts. rewrite B in * by lia. apply apply_invariant; auto.
    intros q j C. rewrite C in *. now facts.
  - unfold effect in F. destruct (nth_error _ _) as [y|] eqn:Y; [|discriminate].
    apply nth_error_In, (stores_sound s I) in Y as []. cbv zeta in F.
    destruct (0 <? applied y r) eqn:P; [injection F as <-|discriminate]. facts.
    now apply install_invariant.
  - injection F as <-. destruct (now_sound s n I) as [[X Y] L].
    apply become_within; auto; [constructor|]; simpl.
    + intros p q k. specialize (X p q k). places; lia.
    + intros q k. places; auto; lia.
    + intros q. simpl. places; auto; lia.
  - simpl in F. destruct (nth_error _ _) as [y|] eqn:Y; [injection F as <-|discriminate].
    apply nth_error_In, (stores_sound s I) in Y as []. now apply become_within.
Qed.

Lemma start_invariant top : agrees E (start top) -> invariant (start top).
Proof.
  intros A. specialize (A 0 1 (conj (le_n 1) (le_n 1))). symmetry in A. simpl in A.
  constructor; [constructor|constructor| |]; unfold live, closed; auto; intros;
    repeat match goal with
    | I : _ /\ _ |- _ => destruct I
    | I : In _ (vouched _) |- _ => destruct I
    end.
  all: try match goal with I : In _ (images _ _) |- _ => destruct I as [<-|[]];
    split; [constructor|intro; auto]; simpl; intros end.
  all: simpl in *; unfold set in *;
    repeat match goal with I : context [?r =? 0] |- _ => is_var r; destruct r; simpl in * end;
    try lia.
  all: repeat match goal with I : ?i <= 1 |- _ => assert (i = 1) by lia; subst i end;
    rewrite ?A in *; simpl in *; auto using prefix_same; try lia; try discriminate.
Qed.
End Table.

Lemma reachable_invariant top s : reachable (start top) step s -> invariant (logs s) s.
Proof.
  intros R. assert (H : forall E, agrees E s -> invariant E s); [|now apply H].
  induction R as [|s a t _ IH T]; intros E A; [now apply start_invariant|].
  unfold step in T. destruct (allowed s a) eqn:G; [|discriminate].
  eapply step_invariant; eauto using agrees_before.
Qed.
