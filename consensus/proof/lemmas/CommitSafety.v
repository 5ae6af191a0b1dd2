(* The invariant of all attempts and commands together, and the theorems on commits. *)
Require Export CommitSteps.

Lemma is_spec x r : reflect (x = Some r) (is x r).
Proof. destruct x as [y|]; simpl; [destruct (Nat.eqb_spec y r)|]; constructor; congruence. Qed.
Lemma unanswered_spec s r : reflect (answers s r = Unanswered) (unanswered s r).
Proof. unfold unanswered. destruct (answers s r); now constructor. Qed.

(* Only a yes takes a lock, and only a resolve releases one. *)
Lemma what_changes l x e q : let y := effect all_rules l x e in
  (taken y q -> taken x q \/ exists p, e = Vote p true /\ together l p q = true) /\
  (fates y q = fates x q \/
   q = match e with Release p _ => p | _ => 0 end /\ held x q = true /\ held y q = false).
Proof.
  assert (Same : forall y (A B : Prop), locks y = locks x -> fates y = fates x ->
                 (taken y q -> taken x q \/ A) /\ (fates y q = fates x q \/ B)).
  { unfold taken. intros y A B -> ->. auto. }
  assert (R : forall p c y A, locks y = locks (release p c x) -> fates y = fates (release p c x) ->
    (taken y q -> taken x q \/ A) /\
    (fates y q = fates x q \/ q = p /\ held x q = true /\ held y q = false)).
  { intros p c y A L F. split; [rewrite <- (release_taken x p c); unfold taken|unfold held at 2];
      rewrite L, F; auto.
    unfold release. destruct (held x p) eqn:?; auto. simpl. unfold set.
    destruct (Nat.eqb_spec q p) as [->|]; auto. destruct (c && _); auto. }
  pose proof (fence_locks x). pose proof (fence_fates x).
  intros y. destruct e; try (now apply (Same y); simpl); try (now apply (R p commit y));
    subst y; unfold effect.
  - destruct agrees; [|now apply Same]. split; auto. unfold taken. simpl.
    destruct (together l p q) eqn:?; eauto.
  - destruct (locks (fence p x) p), (votes (fence p x) p); apply Same; simpl; auto.
  - destruct (locks x 0); try (now apply Same; simpl).
    apply (R 0 commit); unfold note;
      now destruct (votes (release 0 commit x) 0), commit, by_finisher.
  - destruct (locks x 0); try now apply Same. split; auto. unfold taken.
    destruct q; cbn; intuition easy.
Qed.

Section AllAttempts.
Variables (plans : list plan) (home_key : nat -> nat).
Hypothesis Planned : Forall (well_planned home_key) plans.
Notation plan_of := (plan_of plans).
Notation step := (step all_rules plans home_key).

Lemma planned a : a < length plans -> well_planned home_key (plan_of a).
Proof. now apply Forall_nth. Qed.
Lemma in_plans a p : p < size (plan_of a) -> a < length plans.
Proof.
  unfold Commits.plan_of. destruct (le_lt_dec (length plans) a); [|easy]. now rewrite nth_overflow.
Qed.
Lemma home_has_key a p r : p < size (plan_of a) -> id (plan_of a) p = Some r ->
  key (plan_of a) p = home_key r.
Proof. intros L. destruct (planned a (in_plans a p L)) as (_ & _ & P). now apply P. Qed.

Definition claims s a p r := id (plan_of a) p = Some r /\ taken (attempts s a) p.
Definition lost s a := doomed (plan_of a) (attempts s a).
Record consistent s := {
  each_attempt : forall a, invariant (plan_of a) (attempts s a);
  one_claim : forall r a p b q, claims s a p r -> claims s b q r ->
    b = a /\ q = p \/ lost s a \/ lost s b;
  command_excludes : forall r a p, claims s a p r -> commands s r = 0 \/ lost s a;
  one_command : forall r, commands s r = 0 \/ commands s r = 1 /\ answers s r <> Unanswered;
  is_remembered : forall r a p, id (plan_of a) p = Some r -> fates (attempts s a) p = [true] ->
    answers s r <> Unanswered;
  answer_is_true : forall r a, answers s r = OfAttempt a ->
    exists p, id (plan_of a) p = Some r /\ fates (attempts s a) p = [true] }.

Lemma claim_in_plan s a p r : consistent s -> claims s a p r -> p < size (plan_of a).
Proof. intros C [_ T]. now apply (taken_was_sent _ _ (each_attempt s C a)). Qed.

Lemma claim_has_key s a p r : consistent s -> claims s a p r -> key (plan_of a) p = home_key r.
Proof. intros C H. apply home_has_key; [now apply (claim_in_plan s a p r)|apply H]. Qed.

(* An earlier claim to an unanswered request still has its lock, or can never commit. *)
Lemma unblocked s such a p r : consistent s -> no_lock plans s such = true ->
  answers s r = Unanswered -> claims s a p r -> such a p = false \/ lost s a.
Proof.
  intros C N U Claim. pose proof (claim_in_plan s a p r C Claim) as L. destruct Claim as [Id T].
  unfold no_lock in N. rewrite forallb_forall in N. specialize (N a).
  rewrite in_seq, every_spec in N. pose proof (in_plans a p L). specialize (N ltac:(lia) p L).
  destruct (held_spec (attempts s a) p) as [|Open]; [left; now apply negb_true_iff|].
  destruct (fate_of_taken _ _ p (each_attempt s C a) T Open) as [[F _]|[]]; auto.
  now destruct (is_remembered s C r a p).
Qed.

Lemma by_command s r such t : consistent s -> command all_rules plans s r such = Some t ->
  (forall a p, claims s a p r -> such a p = false -> lost s a) -> consistent t.
Proof.
  unfold command. simpl. intros C S Waits. destruct (unanswered_spec s r) as [U|]; [|easy].
  destruct (no_lock _ _ _) eqn:N; [|easy]. injection S as <-.
  split; try apply C; intros u; simpl; unfold set;
    (destruct (Nat.eqb_spec u r) as [->|]; [try easy|apply C]).
  - intros a p Claim. right. destruct (unblocked s such a p r); eauto.
  - right. now destruct (one_command s C r) as [->|[]].
Qed.

Lemma may_lock_spec s a p q r : consistent s -> may_lock all_rules plans s a p = true ->
  together (plan_of a) p q = true -> id (plan_of a) q = Some r ->
  answers s r = Unanswered /\
  (forall t, t < size (plan_of a) -> id (plan_of a) t = Some r -> t = q) /\
  forall b t, claims s b t r -> b = a \/ lost s b.
Proof.
  unfold may_lock. rewrite every_spec. intros C M With Id. specialize (M q).
  rewrite Id, With in M. destruct (together_spec (plan_of a) p q) as [[L F]|]; [|easy].
  specialize (M L). simpl in M. apply andb_prop in M as [[U Once]%andb_prop N].
  destruct (unanswered_spec s r); [|easy]. rewrite (home_has_key a q r) in N; auto.
  repeat split; auto.
  - intros t Lt It. rewrite every_spec in Once. specialize (Once t Lt). rewrite It in Once.
    simpl in Once. rewrite Nat.eqb_refl in Once.
    destruct (together_spec (plan_of a) p t) as [|[]]; [now apply Nat.eqb_eq|]. rewrite <- F.
    split; auto. destruct (planned a (in_plans a q L)) as (_ & _ & P). apply P; auto.
    now rewrite !(home_has_key a _ r).
  - intros b t Claim. destruct (unblocked s _ b t r C N) as [B|]; auto.
    rewrite (claim_has_key s b t r C Claim), Nat.eqb_refl in B.
    destruct (Nat.eqb_spec b a); now auto.
Qed.

Lemma by_attempt s a e t : consistent s -> step s (On a e) = Some t -> consistent t.
Proof.
  simpl. intros C S. destruct (_ && _) eqn:Guard in S; [|easy]. injection S as <-.
  apply andb_prop in Guard as [[L%Nat.ltb_lt A]%andb_prop May].
  destruct (by_action _ _ (planned a L) _ e (each_attempt s C a) A) as [I G].
  pose proof (what_changes (plan_of a) (attempts s a) e) as Changes. cbv zeta in Changes.
  set (y := effect _ _ _ e) in *. set (t := State _ _ _).
  assert (Each : forall b, invariant (plan_of b) (attempts t b) /\
                           grows (plan_of b) (attempts s b) (attempts t b)).
  { intros b. simpl. unfold set. destruct (Nat.eqb_spec b a) as [->|]; auto.
    apply stands_still, C. }
  assert (Lost : forall b, lost s b -> lost t b) by (intros b; apply stays_doomed, Each).
  assert (Kept : forall r, answers s r <> Unanswered -> answers t r <> Unanswered).
  { intros r. simpl. unfold answers_after. now destruct (answers s r). }
  assert (Bound : forall b q r, claims t b q r -> q < size (plan_of b)).
  { intros b q r [_ T]. now apply (taken_was_sent _ _ (proj1 (Each b))). }
  assert (New : forall b q r, claims t b q r -> claims s b q r \/ b = a /\
    answers s r = Unanswered /\ (forall u, claims t a u r -> u = q) /\
    forall c u, claims s c u r -> c = a \/ lost s c).
  { intros b q r [Id T]. simpl in T. unfold set in T.
    destruct (Nat.eqb_spec b a) as [->|]; [|now left].
    apply Changes in T as [|(p & -> & With)]; [now left|right].
    destruct (may_lock_spec s a p q r C May With Id) as (? & Once & ?). repeat split; auto.
    intros u Claim. apply Once; [eauto|apply Claim]. }
  split; [apply Each|..].
  - intros r b p c q P Q.
    destruct (New _ _ _ P) as [P0|(-> & _ & P1 & P2)], (New _ _ _ Q) as [Q0|(-> & _ & Q1 & Q2)].
    + destruct (one_claim s C r b p c q) as [|[]]; auto.
    + destruct (Q2 b p P0) as [->|]; auto. rewrite (Q1 p); auto.
    + destruct (P2 c q Q0) as [->|]; auto.
    + auto.
  - intros r b p [Old|(_ & U & _)]%New.
    + destruct (command_excludes s C r b p); auto.
    + destruct (one_command s C r) as [|[]]; now auto.
  - intros r. destruct (one_command s C r) as [|[]]; auto.
  - intros r b p Id F. simpl in F. unfold set in F.
    destruct (Nat.eqb_spec b a) as [->|]; [|now apply Kept, (is_remembered s C r b p)].
    destruct (Changes p) as [_ [Same|(P & Before & After)]].
    + apply Kept, (is_remembered s C r a p); congruence.
    + simpl. unfold answers_after. rewrite <- P, Id, Before, After, F. simpl.
      rewrite Nat.eqb_refl. now destruct (answers s r).
  - intros r b. simpl answers. unfold answers_after.
    destruct (answers s r) eqn:Old; try easy.
    + destruct (_ && _) eqn:Now; [|easy]. intros [= <-]. guards.
      eexists. split; [eapply reflect_iff; [apply is_spec|eassumption]|].
      simpl. unfold set. rewrite Nat.eqb_refl. revert H1.
      edestruct (one_fate _ y I) as [->|[c ->]]; simpl; congruence.
    + intros [= ->]. destruct (answer_is_true s C r b Old) as (p & ? & ?).
      exists p. split; auto. now apply Each.
Qed.

Lemma always_consistent s : reachable start step s -> consistent s.
Proof.
  induction 1 as [|s [a e|r|r aborted|r] t _ C S].
  - split; try easy; auto; [|now intros ? ? ? ? ? [_ []]].
    split; unfold committed, taken; simpl; intuition easy.
  - now apply (by_attempt s a e).
  - apply (by_command s r _ t C S). intros a p Claim.
    now rewrite (claim_has_key s a p r C Claim), Nat.eqb_refl.
  - apply (by_command s r _ t C S). intros a p [-> _]. simpl. rewrite Nat.eqb_refl.
    intros [_ Told%has_in]%negb_false_iff%andb_prop.
    exact (messages_are_true _ _ (each_attempt s C a) _ Told).
  - injection S as <-. split; try apply C; intros u; simpl; unfold set;
      (destruct (u =? r); [try easy|apply C]).
    destruct (one_command s C u) as [|[]]; [now left|now right].
Qed.

Variable s : state.
Hypothesis Reached : reachable start step s.
Let C := always_consistent s Reached.
Let I := each_attempt s C.

Lemma only_fate a p c : In c (fates (attempts s a) p) ->
  if c then committed (attempts s a) else lost s a.
Proof.
  destruct (one_fate _ _ (I a) p) as [->|[d F]]; [easy|]. rewrite F. intros [->|[]].
  exact (fate_means _ _ (I a) p c F).
Qed.
Lemma commit_is_whole a : committed (attempts s a) \/ coordinator (attempts s a) = Committing ->
  ~ lost s a /\ forall q, q < size (plan_of a) -> (applied s a q \/ locked s a q) /\ ~ undone s a q.
Proof.
  intros H. pose proof (commit_needs_all _ _ (I a) H) as All.
  assert (N : ~ lost s a).
  { intros [(p & [? ?]%All & [[]|])|[]]; [auto|congruence|destruct H; congruence]. }
  split; auto. intros q L. split; [|now intros ?%only_fate].
  destruct (held_spec (attempts s a) q) as [|Open]; auto. left. unfold applied.
  destruct (fate_of_taken _ _ q (I a) (proj1 (All q L)) Open) as [[-> _]|[]]; simpl; tauto.
Qed.

Lemma all_or_none a p q : applied s a p -> q < size (plan_of a) ->
  (applied s a q \/ locked s a q) /\ ~ undone s a q.
Proof. intros A%only_fate. apply commit_is_whole. auto. Qed.

Lemma outcomes_are_true a q : q < size (plan_of a) ->
  (told s a true -> (applied s a q \/ locked s a q) /\ ~ undone s a q) /\
  (told s a false -> ~ applied s a q).
Proof.
  intros L. split; intros M%(messages_are_true _ _ (I a)); [now apply commit_is_whole|].
  intros A%only_fate. exact (not_both _ _ (I a) A M).
Qed.

Lemma applied_claims a p r : applied s a p -> request (plan_of a) p = Some r ->
  claims s a (home (plan_of a) p) r /\ ~ lost s a.
Proof.
  intros A R. pose proof (only_fate a p true A) as Done. split; [|apply commit_is_whole; auto].
  split; auto. apply (commit_needs_all _ _ (I a)); auto.
  assert (L : p < size (plan_of a)).
  { apply (taken_was_sent _ _ (I a)). right. unfold applied in A. now destruct (fates _ p). }
  destruct (planned a (in_plans a p L)) as (_ & _ & P). now apply P.
Qed.
Lemma at_most_once :
  (forall a p, length (fates (attempts s a) p) <= 1) /\ (forall r, commands s r <= 1) /\
  forall a p r, applied s a p -> request (plan_of a) p = Some r -> commands s r = 0 /\
  forall b q, applied s b q -> request (plan_of b) q = Some r ->
    b = a /\ home (plan_of b) q = home (plan_of a) p.
Proof.
  split; [|split].
  - intros a p. destruct (one_fate _ _ (I a) p) as [->|[c ->]]; auto.
  - intros r. destruct (one_command s C r); lia.
  - intros a p r A R. destruct (applied_claims a p r A R) as [P N]. split.
    + now destruct (command_excludes s C _ _ _ P).
    + intros b q B U. destruct (applied_claims b q r B U) as [Q M].
      now destruct (one_claim s C _ _ _ _ _ P Q) as [|[]].
Qed.

Lemma answers_are_true r a : answers s r = OfAttempt a ->
  exists p, id (plan_of a) p = Some r /\ applied s a p.
Proof.
  intros (p & ? & F)%(answer_is_true s C). exists p. unfold applied. rewrite F. simpl. auto.
Qed.
End AllAttempts.
