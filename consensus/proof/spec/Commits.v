(* Two-phase commit with parallel commits. An attempt is a group of transactions, its members, and
   a lone transaction is a group of one. Locks, votes and answers follow their keys, so the model
   needs no ranges. A prepare is one step. A check or resolve is a step for each participant, which
   allows all that any division into ranges does. A message stays in `sent`, and is acted on at any
   time, any number of times, or never. A coordinator or finisher dies by taking no more steps. *)
Require Export Logs.

Module Commits.
(* A participant names the first participant of its prepare, and the home of its member. That home
   has the member's request id, if there is one. The participant 0 is the home of the attempt. *)
Record participant := Participant {
  key_of : nat; first_of : nat; home_of : nat; id_of : option nat }.
(* [T-10] An attempt is `late` if its votes turn out to lie beyond the expiry of a row. *)
Record plan := Plan { grouped : bool; late : bool; participants : list participant }.
Definition size l := length (participants l).
Definition field {A} (f : participant -> A) l p :=
  f (nth p (participants l) (Participant 0 0 0 None)).
Definition key := field key_of.   Definition first := field first_of.
Definition home := field home_of. Definition id := field id_of.
Definition request l p := id l (home l p).
(* [T-11] [T-17] A request has the same home in every attempt, and a key lies in one prepare. *)
Definition well_planned (home_key : nat -> nat) l := 0 < size l /\ first l 0 = 0 /\
  forall p, p < size l -> first l p < size l /\ first l (first l p) = first l p /\
    home l p < size l /\ (forall r, id l p = Some r -> key l p = home_key r) /\
    forall q, q < size l -> key l q = key l p -> first l q = first l p.

Inductive lock := Free | Held | OutcomeRow.
Inductive vote := Blank | Yes | No | Finished | Forgotten.  (* Finished: a finisher committed. *)
Inductive ruling := Committed | Aborted | Unknown.
Inductive phase := Voting | Committing | Aborting.  (* What the coordinator has decided. *)
Inductive message :=
| Prepare (first : nat) | Voted (first : nat) (agrees : bool) | Checked (p : nat) (found : lock)
| Propose (commit by_finisher : bool) | Stands (r : ruling)    (* The resolve of the home. *)
| Carry (commit : bool) | Resolved (p : nat) (commit : bool)   (* The resolves of the others. *)
| End | Told (commit : bool).                                  (* Told goes to the job. *)
Definition message_eq (a b : message) : {a = b} + {a <> b}.
Proof. repeat decide equality. Defined.
(* `fates` has an element for each lock that was released: true if its write was applied, and false
   if it was undone. No guard looks at it. *)
Record attempt := Attempt { locks : nat -> lock; votes : nat -> vote; fates : nat -> list bool;
                            coordinator : phase; sent : list message }.
Inductive answer := Unanswered | OfAttempt (a : nat) | OfCommand | Expired.
(* `commands` counts how often a request ran as one command. No guard looks at it either. *)
Record state := State { attempts : nat -> attempt; answers : nat -> answer; commands : nat -> nat }.

Inductive action :=
| Send (p : nat) | Commit | Undo | GiveUp | Report (commit : bool)  (* The coordinator. *)
| Finish (commit : bool) | UndoOrphans                              (* Any finisher. *)
| Forward (r : ruling) | SendEnd                                    (* Either of them. *)
| Vote (p : nat) (agrees : bool) | Recall (p : nat)                 (* A range, from here on. *)
| Check (p : nat) | Decide (commit by_finisher : bool) | Release (p : nat) (commit : bool)
| Drop | Forget (p : nat).
Inductive event :=
| On (a : nat) (e : action) | Run (r : nat)  (* [T-8] Run is a transaction as one command. *)
| Conclude (r : nat) (aborted : option nat)  (* [T-17] A branch without writes becomes final. *)
| Expire (r : nat).                          (* [H-21] The range refuses the id from then on. *)

(* The theorems are about `all_rules`. The examples switch each rule off, and break a theorem. *)
Inductive rule := Fence | HeedAllFences | RecallKeptVote | NoticeForgetting | UndoOnlyAfterNo
  | CarryWhatStands | EndLast | HeedAnswers | DistinctIds | LockHomes | CommandsWait.
Definition all_rules (_ : rule) := true.
Section Protocol.
Variable obeys : rule -> bool.
Let under r b := if obeys r then b else true.

Definition every l f := forallb f (seq 0 (size l)).
Definition some l f := existsb f (seq 0 (size l)).
Definition has x m := yes (in_dec message_eq m (sent x)).
Definition held x p := match locks x p with Held => true | _ => false end.
Definition blank x p := match votes x p with Blank => true | _ => false end.
Definition voting x := match coordinator x with Voting => true | _ => false end.
Definition together l p q := (q <? size l) && (first l q =? first l p).  (* In one prepare. *)
Definition keeps_vote l p := negb (grouped l) || (first l p =? p).       (* [T-95] *)
Definition commits r := match r with Committed => true | _ => false end.

(* Finishers have no state here. Any number of them act on any answers, however old. *)
Definition allowed l x e := match e with
  | Send p => voting x && (p <? size l)
  | Commit => voting x && negb (late l) && every l (fun p => has x (Voted (first l p) true))
  | Undo => voting x && under UndoOnlyAfterNo (late l ||  (* [T-12] *)
      some l (fun p => has x (Voted (first l p) false) || negb (has x (Prepare (first l p)))))
  | GiveUp => voting x
  | Report c => has x (Stands (if c then Committed else Aborted))
  | Finish true => has x (Checked 0 OutcomeRow) || negb (late l) &&  (* [T-13] *)
      every l (fun p => has x (Checked p Held) || has x (Checked p OutcomeRow))
  | Finish false => late l || some l (fun p => has x (Checked p Free))
  | UndoOrphans => has x (Checked 0 Free)
  | Forward r => has x (Stands r) || negb (obeys CarryWhatStands) &&  (* [T-12] *)
      (has x (Propose (commits r) true) || has x (Propose (commits r) false))
  | SendEnd => has x (Stands Committed) &&
      under EndLast (every l (fun p => (p =? 0) || has x (Resolved p true)))
  | Vote p _ => (p <? size l) && has x (Prepare (first l p)) && blank x (first l p) &&  (* [T-9] *)
      under HeedAllFences (every l (fun q => negb (together l p q) || blank x q))
  | Recall p => (p <? size l) && has x (Prepare (first l p)) &&  (* A prepare comes again. *)
      under RecallKeptVote (keeps_vote l p || held x p)
  | Check p | Forget p => p <? size l
  | Decide c f => has x (Propose c f)
  | Release p c => (p <? size l) && has x (Carry c)
  | Drop => has x End
  end.

Definition post m x := Attempt (locks x) (votes x) (fates x) (coordinator x) (m :: sent x).
Definition enter c x := Attempt (locks x) (votes x) (fates x) c (sent x).
Definition with_locks f x := Attempt f (votes x) (fates x) (coordinator x) (sent x).
Definition remember (at_ : nat -> bool) v x :=
  Attempt (locks x) (fun q => if at_ q then v else votes x q) (fates x) (coordinator x) (sent x).
Definition fence p x := match locks x p, votes x p with
  | Free, Blank => remember (Nat.eqb p) No x | _, _ => x end.
Definition release p (c : bool) x := if held x p then
  Attempt (set (locks x) p (if c && (p =? 0) then OutcomeRow else Free)) (votes x)
          (set (fates x) p (c :: fates x p)) (coordinator x) (sent x) else x.
(* The home's vote keeps the outcome for a coordinator that may not know it. *)
Definition note (c by_finisher : bool) x := match votes x 0, c, by_finisher with
  | Yes, false, _ => remember (Nat.eqb 0) No x
  | Yes, true, true => remember (Nat.eqb 0) Finished x | _, _, _ => x end.

Definition effect l x e := match e with
  | Send p => post (Prepare (first l p)) x
  | Commit => post (Propose true false) (post (Told true) (enter Committing x))
  | Undo => post (Carry false) (post (Told false) (enter Aborting x))
  | GiveUp => post (Propose false false) (enter Aborting x)
  | Report c => post (Told c) x
  | Finish c => post (Propose c true) x
  | UndoOrphans => post (Carry false) x
  | Forward r => post (Carry (commits r)) x  (* A home that does not know has the rest undone. *)
  | SendEnd => post End x
  | Vote p v => let keeps q := together l p q && keeps_vote l q in post (Voted (first l p) v)
      (if v then with_locks (fun q => if together l p q then Held else locks x q)
                            (remember keeps Yes x) else remember keeps No x)
  | Recall p => let y := fence p x in match locks y p, votes y p with
      | Free, No => post (Voted (first l p) false) y
      | Free, (Blank | Forgotten) => y
      | _, _ => post (Voted (first l p) true) y end
  | Check p => post (Checked p (locks x p)) (if obeys Fence then fence p x else x)
  | Decide c f => match locks x 0 with
      | Held => post (Stands (if c then Committed else Aborted)) (note c f (release 0 c x))
      | OutcomeRow => post (Stands Committed) x
      | Free => let y := fence 0 x in post (Stands
          match votes y 0 with No => Aborted | Finished => Committed | _ => Unknown end) y end
  | Release p c => post (Resolved p c) (release p c x)
  | Drop => match locks x 0 with OutcomeRow => with_locks (set (locks x) 0 Free) x | _ => x end
  | Forget p => remember (Nat.eqb p) (if obeys NoticeForgetting then Forgotten else Blank) x
  end.

Variables (plans : list plan) (home_key : nat -> nat).  (* The attempt a follows the plan a. *)
Definition plan_of a := nth a plans (Plan false false []).
Definition no_lock s (such : nat -> nat -> bool) := forallb (fun a =>
  every (plan_of a) (fun p => negb (held (attempts s a) p && such a p))) (seq 0 (length plans)).
Definition is (x : option nat) r := match x with Some y => y =? r | None => false end.
Definition unanswered s r := match answers s r with Unanswered => true | _ => false end.
(* [T-17] [T-95] What a yes demands of each member's home. A range may say no for any reason. *)
Definition may_lock s a p := let l := plan_of a in every l (fun q => match id l q with
  | Some r => negb (together l p q) || under HeedAnswers (unanswered s r) &&
      under DistinctIds (every l (fun t => negb (together l p t && is (id l t) r) || (t =? q))) &&
      under LockHomes (no_lock s (fun b t => negb (b =? a) && (key (plan_of b) t =? key l q)))
  | None => true end).
(* The step that applies the write of a member's home remembers the member's answer. *)
Definition answers_after s a e y r := let p := match e with Release p _ => p | _ => 0 end in
  let applies := held (attempts s a) p && negb (held y p) && hd false (fates y p) in
  match answers s r with
  | Unanswered => if is (id (plan_of a) p) r && applies then OfAttempt a else Unanswered
  | earlier => earlier
  end.
Definition command s r such := need unanswered s r && under CommandsWait (no_lock s such);
  Some (State (attempts s) (set (answers s) r OfCommand) (set (commands s) r (S (commands s r)))).

Definition step s v := match v with
  | On a e => need (a <? length plans) && allowed (plan_of a) (attempts s a) e &&
                   match e with Vote p true => may_lock s a p | _ => true end;
      let y := effect (plan_of a) (attempts s a) e in
      Some (State (set (attempts s) a y) (answers_after s a e y) (commands s))
  | Run r => command s r (fun a p => key (plan_of a) p =? home_key r)
  | Conclude r aborted => command s r (fun a p =>
      is (id (plan_of a) p) r && negb (is aborted a && has (attempts s a) (Told false)))
  | Expire r => Some (State (attempts s) (set (answers s) r Expired) (commands s))
  end.
(* These are the steps that remain if all coordinators are dead and no prepare arrives. *)
Definition step_without_coordinators s v := match v with
  | On _ (Finish _ | UndoOrphans | Forward _ | SendEnd)
  | On _ (Check _ | Decide _ _ | Release _ _ | Drop) => step s v
  | _ => None
  end.
End Protocol.

Definition unbegun := Attempt (fun _ => Free) (fun _ => Blank) (fun _ => []) Voting [].
Definition start := State (fun _ => unbegun) (fun _ => Unanswered) (fun _ => 0).
Definition applied s a p := In true (fates (attempts s a) p).
Definition undone s a p := In false (fates (attempts s a) p).
Definition locked s a p := locks (attempts s a) p = Held.
Definition told s a commit := In (Told commit) (sent (attempts s a)).
End Commits.
