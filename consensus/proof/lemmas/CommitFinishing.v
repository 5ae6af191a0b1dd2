(* A finisher can release all locks of an attempt from any state, without the coordinator. *)
Require Export CommitSafety.

Section Finishing.
Variables (plans : list plan) (home_key : nat -> nat) (a : nat).
Hypothesis Exists : a < length plans.
Let l := plan_of plans a.
Notation step := (step_without_coordinators all_rules plans home_key).

(* From any state in which the attempt is x, one can be reached in which it has the property. *)
Definition can x (P : attempt -> Prop) := forall origin s, reachable origin step s ->
  attempts s a = x -> exists t, reachable origin step t /\ P (attempts t a).
Lemma can_stay x (P : attempt -> Prop) : P x -> can x P.
Proof. intros H origin s R <-. eauto. Qed.
Lemma can_go_on x P Q : can x P -> (forall y, P y -> can y Q) -> can x Q.
Proof. intros A B o s R E. destruct (A o s R E) as (t & T & H). now apply (B _ H o t). Qed.
Lemma can_act e x P :
  match e with Finish _ | Forward _ | Check _ | Decide _ _ | Release _ _ => True | _ => False end ->
  allowed all_rules l x e = true -> can (effect all_rules l x e) P -> can x P.
Proof.
  intros Kind A Rest origin s R <-. set (y := effect _ _ _ e) in *.
  apply (Rest origin (State (set (attempts s) a y) (answers_after plans s a e y) (commands s))).
  - apply (by_step _ _ s (On a e) _ R). unfold step_without_coordinators, Commits.step. fold l.
    rewrite A, (proj2 (Nat.ltb_lt _ _) Exists). now destruct e.
  - simpl. unfold set. now rewrite Nat.eqb_refl.
Qed.

Lemma can_check x n : n <= size l ->
  can x (fun y => forall p, p < n -> exists found, In (Checked p found) (sent y)).
Proof.
  induction n as [|n IH]; intros L; [now apply can_stay|].
  eapply can_go_on; [apply IH; lia|]. intros y Seen.
  apply (can_act (Check n)); [easy|now apply Nat.ltb_lt|]. apply can_stay. intros p P. simpl.
  destruct (Nat.eq_dec p n) as [->|]; [eauto|]. destruct (Seen p) as [found ?]; [lia|].
  exists found. right. unfold fence. now destruct (locks y n), (votes y n).
Qed.

Lemma can_decide x : (forall p, p < size l -> exists found, In (Checked p found) (sent x)) ->
  can x (fun y => exists c, In (Carry c) (sent y)).
Proof.
  intros Seen. assert (exists c, allowed all_rules l x (Finish c) = true) as [c A].
  { destruct (allowed all_rules l x (Finish false)) eqn:N; [eauto|]. exists true.
    simpl in *. destruct (late l); [easy|]. apply orb_true_intro. right.
    apply every_spec. intros p L.
    destruct (Seen p L) as [[] H%has_in]; [|now rewrite H, ?orb_true_r..].
    apply not_true_iff_false in N. destruct N. apply some_spec. eauto. }
  apply (can_act (Finish c)); [easy..|].
  change (effect _ _ x (Finish c)) with (post (Propose c true) x).
  apply (can_act (Decide c true)); [easy|apply has_in; now left|]. set (y := effect _ _ _ _).
  assert (exists r, In (Stands r) (sent y)) as [r H%has_in].
  { subst y. simpl. destruct (locks x 0); simpl; eauto. }
  apply (can_act (Forward r)); [easy|now apply orb_true_intro; left|]. apply can_stay. simpl. eauto.
Qed.

Lemma can_release x c n : In (Carry c) (sent x) -> n <= size l ->
  can x (fun y => In (Carry c) (sent y) /\ forall p, p < n -> locks y p <> Held).
Proof.
  intros Sent. induction n as [|n IH]; intros L; [now apply can_stay|].
  eapply can_go_on; [apply IH; lia|]. intros y [H Free]. apply (can_act (Release n c)); [easy|..].
  - apply andb_true_intro. now rewrite Nat.ltb_lt, has_in.
  - apply can_stay. simpl. unfold release. destruct (held_spec y n); simpl; split; auto; intros p P.
    + unfold set. destruct (Nat.eqb_spec p n); [now destruct (c && _)|apply Free; lia].
    + destruct (Nat.eq_dec p n) as [->|]; [easy|apply Free; lia].
Qed.

Lemma can_finish s : exists t, reachable s step t /\ forall p, p < size l -> ~ locked t a p.
Proof.
  refine ((_ : can (attempts s a) (fun y => forall p, p < size l -> locks y p <> Held))
          s s (at_start _ _) eq_refl).
  eapply can_go_on; [now apply (can_check _ (size l))|]. intros x Seen.
  eapply can_go_on; [now apply can_decide|]. intros y [c Sent].
  eapply can_go_on; [now apply (can_release y c (size l))|]. intros z []. now apply can_stay.
Qed.
End Finishing.
