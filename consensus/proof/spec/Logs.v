(* Logs, configurations and quorums. Every list here has its newest element first. *)
Require Export List Arith Bool.
Export ListNotations.

Definition node := nat.  (* The id of a replica. *)
(* [H-14] A configuration is joint if it has outgoing voters. Learners are in no quorum. *)
Record config := Config { voters : list node; outgoing : list node }.
Inductive body := Command (x : nat) | Members (c : config).
Definition log := list (nat * body).  (* Each entry has a term and a body. *)

Definition prefix {A} (p l : list A) := exists rest, l = rest ++ p.
Definition upto {A} k (l : list A) := skipn (length l - k) l.  (* The oldest k elements. *)
Definition last_term (l : log) := match l with [] => 0 | e :: _ => fst e end.
Fixpoint configs (l : log) :=
  match l with [] => [] | (_, Members c) :: r => c :: configs r | _ :: r => configs r end.

Definition nodes_eq := list_eq_dec Nat.eq_dec.
Definition log_eq (a b : log) : {a = b} + {a <> b}.
Proof. do 4 (decide equality; try apply Nat.eq_dec; try apply nodes_eq). Defined.
Definition yes {P Q} (decision : {P} + {Q}) := if decision then true else false.
Definition holds (l p : log) := yes (log_eq (upto (length p) l) p).

(* [H-3] The log b ranks at least as high as the log a. *)
Definition ranks_le (a b : log) :=
  (last_term a <? last_term b) || (last_term a =? last_term b) && (length a <=? length b).

Definition majority (all : list node) (f : node -> bool) := length all <? 2 * length (filter f all).
Definition quorum c f :=
  majority (voters c) f && match outgoing c with [] => true | old => majority old f end.
(* [H-14] The next configuration keeps the voters, or is joint with them as its outgoing half. *)
Definition follows c next := yes (nodes_eq (voters next) (voters c)) ||
  yes (nodes_eq (outgoing next) (voters c)) && negb (yes (nodes_eq (voters c) [])).

(* A step function returns the next state, or None if a guard (`need`) refuses the step. *)
Notation "'need' b ; k" := (if b then k else None) (at level 200, b at level 100).
Definition set {A} (f : nat -> A) k v := fun x => if x =? k then v else f x.
Inductive reachable {S E} (start : S) (step : S -> E -> option S) : S -> Prop :=
| at_start : reachable start step start
| by_step s e s' : reachable start step s -> step s e = Some s' -> reachable start step s'.
