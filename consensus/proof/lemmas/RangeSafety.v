(* The theorems on splits and merges, from the invariant of RangeStores.v. *)
Require Export RangeStores.

Section Reachable.
Variables (top : nat) (s : state).
Hypothesis R : reachable (start top) step s.
Let I := reachable_invariant top s R.
Let M := is_merging _ s I.
Let P := is_passing _ s I.

Lemma now_image n r k : keeps s (now s n) r k = true -> In (now s n) (images s n).
Proof. unfold now. destruct (images s n); [discriminate|now left]. Qed.

Lemma kept n x r k : In x (images s n) -> keeps s x r k = true -> let i := applied x r in
  Has s r i /\ i <= reached s r /\ Owns (desc_at s r i) k /\ rows x k = history (logs s r i) k.
Proof.
  intros X K. destruct (stores_sound _ s I n x X) as [S L]. specialize (L r).
  pose proof (reached_size _ s M r). apply andb_prop in K as [A O]. apply owns_iff in O. facts.
  repeat split; try lia. now apply S.
Qed.

(* A replica that serves a key is not behind any replica that has ever had it. *)
Lemma server_is_last n r k m y q : serves s n r k = true -> In y (images s m) ->
  keeps s y q k = true -> prefix (rows y k) (rows (now s n) k) /\
  (thawed (desc_at s q (applied y q)) = true -> q = r \/ applied y q < reached s q).
Proof.
  intros S Y Q. apply andb_prop in S as [S L]. apply andb_prop in S as [K T]. facts.
  apply thawed_iff in T. rewrite thawed_iff.
  destruct (kept n _ r k (now_image n r k K) K) as (A & A' & O & ->).
  destruct (kept m y q k Y Q) as (B & B' & O' & ->).
  destruct (in_order _ s P _ _ _ _ k A B O O' T) as [H|[? H]].
  - specialize (H _ (reached_closed _ s I) B'). lia.
  - split; auto. intros U. destruct (H U) as [|F]; auto. right.
    exact (F _ (reached_closed _ s I) A').
Qed.

Lemma one_range_serves n r m q k : serves s n r k = true -> serves s m q k = true -> q = r.
Proof.
  intros A S. apply andb_prop in S as [S L]. apply andb_prop in S as [K T]. facts.
  destruct (server_is_last n r k m _ q A (now_image m q k K) K) as [_ H]. destruct (H T); lia.
Qed.

Lemma server_sees_all n r k m y q : serves s n r k = true -> In y (images s m) ->
  keeps s y q k = true -> prefix (rows y k) (rows (now s n) k).
Proof. intros. eapply server_is_last; eauto. Qed.

Lemma rows_are_history n x r k : In x (images s n) -> keeps s x r k = true ->
  rows x k = history (logs s r (applied x r)) k /\ prefix (rows x k) (written s k).
Proof.
  intros X K. destruct (kept n x r k X K) as (H & _ & _ & ->). split; auto. now apply P.
Qed.

Lemma current_has_all n r k : serves s n r k = true -> applied (now s n) r = size s r ->
  rows (now s n) k = written s k.
Proof.
  intros S Z. apply andb_prop in S as [S _]. apply andb_prop in S as [K T]. apply thawed_iff in T.
  destruct (kept n _ r k (now_image n r k K) K) as (A & _ & O & ->). rewrite Z in *.
  apply P; auto. split; [lia|]. intros l i j L C.
  destruct (merged_last _ s l i r j M L C) as (<- & _ & F). unfold desc_at in T. congruence.
Qed.
End Reachable.
