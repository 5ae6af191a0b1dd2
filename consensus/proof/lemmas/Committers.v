(* A leader knows its own commits, and applies them before anybody else [H-15]. So the holder of a
   lease is ahead of all other replicas once it has applied an entry of its reign (theorem 9). *)
Require Export LeaseSafety.

Section Committers.
Variable first : config.

(* Some leader has committed k entries. It has applied them too, unless it has resigned since.
   `gone` gives the highest term that each replica has resigned. *)
Definition Vouched b (gone : node -> nat) k := k = 0 \/ exists w c q,
  In (w, c, q) (commits b) /\ k <= length q /\ (k <= length (applied (machines b c)) \/
    w <= gone c).
Record CommitInv b gone := {
  own_commits : forall w c q, In (w, c, q) (commits b) ->
    length q <= length (known (machines b c)) \/ w <= gone c;
  published_vouched : forall t p, In (t, p) (published b) -> Vouched b gone (length p);
  applied_vouched : forall n, Vouched b gone (length (applied (machines b n)));
  known_vouched : forall n, Vouched b gone (length (known (machines b n))) \/
    exists w, In (w, n, known (machines b n)) (commits b) }.

Lemma Vouched_less b gone k k' : Vouched b gone k -> k' <= k -> Vouched b gone k'.
Proof.
  intros [|(w & c & q & ? & ?)] ?; [left; lia|right]. exists w, c, q. split; [easy|lia].
Qed.
Lemma Vouched_stays b b' gone gone' k : incl (commits b) (commits b') ->
  (forall w c q, In (w, c, q) (commits b) -> gone c <= gone' c /\
     (length (applied (machines b c)) <= length (applied (machines b' c)) \/ w <= gone c)) ->
  Vouched b gone k -> Vouched b' gone' k.
Proof.
  intros More Keep [|(w & c & q & C & ?)]; [now left|right]. exists w, c, q.
  split; [auto|]. apply Keep in C. lia.
Qed.

Lemma commit_inv_resign b gone gone' :
  (forall c, gone c <= gone' c) -> CommitInv b gone -> CommitInv b gone'.
Proof.
  intros Gone [Own Pub App Known].
  assert (forall k, Vouched b gone k -> Vouched b gone' k)
    by (intros k; apply Vouched_stays; auto using incl_refl).
  split; eauto.
  - intros w c q ?%Own. specialize (Gone c). lia.
  - intros n. destruct (Known n); auto.
Qed.

Lemma commits_stay b e b' : step first b e = Some b' -> incl (commits b) (commits b').
Proof.
  destruct e as [n e]. intros S. unfold step in S.
  destruct e; passed S; simpl; auto using incl_refl, incl_tl.
Qed.

Lemma commit_inv_step b gone n e b' : CommitInv b gone -> step first b (n, e) = Some b' ->
  (forall k w q, e = Crash k -> In (w, n, q) (commits b) -> w <= gone n) -> CommitInv b' gone.
Proof.
  intros [Own Pub App Known] S Resigned.
  assert (Stay : forall k, Vouched b gone k -> Vouched b' gone k).
  { intros k. apply Vouched_stays; [eauto using commits_stay|]. intros w c q C. split; [easy|].
    unfold step in S. destruct e; passed S; simpl; auto; same_key c n; simpl; eauto. guards. lia. }
  assert (Same : forall z, Vouched b' gone (length (known (machines b z))) \/
                           exists w, In (w, z, known (machines b z)) (commits b')).
  { intros z. destruct (Known z) as [|[w ?%(commits_stay _ _ _ S)]]; eauto. }
  unfold step in S. destruct e; cbv beta iota zeta in S.
  9: { (* Commit *) passed S. guards. split; simpl; eauto.
    - intros w c q [[= <- <- <-]|?%Own]; [rewrite set_same; auto|]. same_key c n; simpl; lia.
    - intros z. same_key z n; simpl; auto.
    - intros z. same_key z n; simpl; [eauto|apply Same]. }
  9: { (* Learn *) passed S. apply andb_prop in Heqb0 as [? ([u q] & ? & ?)%existsb_exists]. guards.
    split; simpl; eauto.
    - intros w c r ?%Own. same_key c n; simpl; lia.
    - intros z. same_key z n; simpl; auto.
    - intros z. same_key z n; simpl; [left|apply Same].
      apply Stay, (Vouched_less _ _ (length q)); eauto using prefix_length. }
  9: { (* Apply *) passed S. guards. set (p := upto _ _) in *. set (b' := State _ _ _ _ _) in *.
    assert (Vouched b' gone (length p)).
    { destruct (Same n) as [|[w ?]]; [eauto using Vouched_less|right].
      exists w, n, (known (machines b n)). simpl. rewrite set_same. auto. }
    split; simpl.
    - intros w c r ?%Own. now same_key c n.
    - intros ? ? [[= <- <-]|]; eauto.
    - intros z. same_key z n; simpl; auto.
    - intros z. same_key z n; apply Same. }
  12: { (* Crash *) passed S.
    pose proof (Vouched_less _ _ _ _ (App n) (prefix_length _ _ (upto_prefix k _))).
    split; simpl; eauto.
    - intros w c r ?. same_key c n; eauto.
    - intros z. same_key z n; simpl; auto.
    - intros z. same_key z n; simpl; [auto|apply Same]. }
  all: passed S; split; eauto.
Qed.

(* A step of Leases.v moves the log layer by at most one step, and only an idle replica crashes. *)
Lemma lease_step_base on s n e s' : lease_step first on s (n, e) = Some s' ->
  base s' = base s \/ exists e, step first (base s) (n, e) = Some (base s') /\
                                forall k, e = Crash k -> reign s n = None.
Proof.
  intros S. unfold lease_step in S. destruct e; passed S; auto; right; eexists;
    (split; [eassumption|]); try easy.
  intros ? _. unfold reigns in *. now destruct (reign s n).
Qed.
Lemma resigned_grows on s e s' a :
  LeaseInv first s -> lease_step first on s e = Some s' -> resigned s a <= resigned s' a.
Proof.
  destruct e as [n e]. intros I S. unfold lease_step in S. destruct e; passed S; simpl; auto.
  same_key a n; [|easy]. edestruct (reign_order first s n); [apply I; eassumption|lia].
Qed.

Lemma commit_inv_lease_step on s e s' : LeaseInv first s -> lease_step first on s e = Some s' ->
  CommitInv (base s) (resigned s) -> CommitInv (base s') (resigned s').
Proof.
  intros I S C. apply (commit_inv_resign _ (resigned s)); [eauto using resigned_grows|].
  destruct e as [n e], (lease_step_base _ _ _ _ _ S) as [->|(e' & S' & Idle)]; [easy|].
  eapply commit_inv_step; eauto.
  intros k w q ?%Idle (_ & l & ?)%(commits_ok _ _ (base_ok _ _ I)). eapply idle_resigned; eauto.
Qed.

(* A committed log holds a commit if it is as long, or if it ends in a later term. *)
Lemma covers b t p w c q : Inv first b -> committed b t p -> In (w, c, q) (commits b) ->
  w < last_term p \/ length q <= length p -> prefix q p.
Proof.
  intros I P [Q _]%(commits_ok _ _ I) Longer. pose proof (history_ok _ _ I) as H.
  apply (committed_Committed _ _ I) in P.
  destruct (commits_agree _ _ H _ _ _ _ Q P) as [|Back]; [easy|].
  destruct (Committed_formed _ _ H _ _ Q) as [W ?], (Formed_prefix _ _ _ _ Back W).
  rewrite (prefix_full _ _ Back); [auto|lia].
Qed.

Section Holder.
Variables (s : lease_state) (on : support) (a t0 t : nat).
Hypothesis I : LeaseInv first s.
Hypothesis On : Honest s on.
Hypothesis R : reign s a = Some (t0, t).
Hypothesis Has : has_lease first on s a = true.

(* Every commit precedes the reign of a lease's holder, or is the holder's own. *)
Lemma commits_under_lease w c q :
  In (w, c, q) (commits (base s)) -> w < t0 \/ c = a /\ resigned s a < w.
Proof.
  intros (_ & l & U)%(commits_ok _ _ (base_ok _ _ I)). destruct (le_lt_dec t0 w); [right|now left].
  pose proof (reign_order _ _ _ _ _ (reign_ok _ _ I _ _ _ R)).
  split; [eapply lease_is_not_preempted; eauto|lia].
Qed.

Lemma holder_has_applied_all u p : CommitInv (base s) (resigned s) ->
  t0 <= last_term (applied (machines (base s) a)) ->
  In (u, p) (published (base s)) -> prefix p (applied (machines (base s) a)).
Proof.
  intros C Floor P. pose proof (base_ok _ _ I) as B.
  pose proof (applied_committed _ _ _ _ (machine_ok _ _ B a)) as Applied.
  destruct (committed_agree _ _ B _ _ _ _ (published_ok _ _ B _ _ P) Applied) as [|Back]; [easy|].
  rewrite (prefix_full _ _ Back); [auto|].
  destruct (published_vouched _ _ C _ _ P) as [|(w & c & q & Q & ? & ?)]; [lia|].
  destruct (commits_under_lease _ _ _ Q) as [|[-> ?]]; [|lia].
  apply (covers _ _ _ _ _ _ B Applied), prefix_length in Q; lia.
Qed.
End Holder.
End Committers.
