(* Splits and merges. Each range is a group, of which this file assumes what Theorems.v proves of
   one. It has one committed log, of which each replica has applied a prefix (state_machine_safety).
   Only a replica that has applied all that any replica ever has may serve (leader_applies_first).
   A command that changes nothing is left out. Entries count from 1, and keys are below `top`. *)
Require Export Logs.

Module Ranges.
Record descriptor := Descriptor {
  lo : nat; hi : nat; gen : nat;
  note : option (nat * nat * bool);  (* The right range, its generation, and whether abandoned. *)
  frozen_by : option nat; absorbed : list nat }.
(* Begin and Merge carry the descriptor that the range q had at its index j. *)
Inductive command :=
| Put (k v : nat) | Renew  (* Renew is any other rise of the generation, such as by new members. *)
| Split (k child : nat) | Born (parent j : nat)  (* Born is the first entry of a child. *)
| Begin (q j : nat) | Freeze (l : nat) | Merge (q j : nat)
| Abandon | Thaw (l g : nat) | End (q g : nat).
(* `history` and `written` list all committed writes of each key. No guard looks at them. *)
Record entry := Entry { cmd : command; desc : descriptor; history : nat -> list nat }.
(* A store has an applied index for each range (0 without a replica), and one table of rows. *)
Record store := Store { applied : nat -> nat; rows : nat -> list nat }.
Record state := State {
  size : nat -> nat; logs : nat -> nat -> entry; written : nat -> list nat;
  vouched : list (list nat);      (* Answered freezes: left range, generation, right, index. *)
  reached : nat -> nat;           (* The highest index of each range that was ever applied. *)
  images : nat -> list store }.   (* All states that each store has had. *)

Definition has s r i := (0 <? i) && (i <=? size s r).
Definition desc_at s r i := desc (logs s r i).
Definition now s n := hd (Store (fun _ => 0) (fun _ => [])) (images s n).
Definition owns d k := (lo d <=? k) && (k <? hi d).
Definition thawed d := match frozen_by d with None => true | _ => false end.
Definition frozen_from d l g :=
  match frozen_by d with Some x => (x =? l) && (gen d =? S g) | None => false end.
Definition gave_up d q g :=
  match note d with Some (x, y, true) => (x =? q) && (y =? g) | _ => false end.

(* [R-3] [R-4] What a command makes of the descriptor d of the range r, as in types/merge.cc. *)
Definition after s r d c : option descriptor :=
  let next n f := Some (Descriptor (lo d) (hi d) (S (gen d)) n f (absorbed d)) in
  match c, note d with
  | Put _ _, _ => Some d
  | Renew, n => next n (frozen_by d)
  | Split k _, (None | Some (_, _, true)) => need (lo d <? k) && (k <? hi d);
      Some (Descriptor (lo d) k (S (gen d)) (note d) None (absorbed d))
  | Begin q j, None => let e := desc_at s q j in need thawed e && (hi d =? lo e) && negb (q =? r);
      next (Some (q, gen e, false)) None
  | Freeze l, None => next None (Some l)
  | Merge q j, Some (x, g, false) => let e := desc_at s q j in
      need (x =? q) && frozen_from e r g && (hi d =? lo e);
      Some (Descriptor (lo d) (hi e) (S (max (gen d) (gen e))) None None (q :: absorbed d))
  | Abandon, Some (q, g, false) => next (Some (q, g, true)) None
  | Thaw l g, n => if frozen_from d l g then next n None else need gen d =? g; next n (frozen_by d)
  | End q g, _ => need gave_up d q g; next None None
  | _, _ => None
  end.

(* What the leader of r checks in its own descriptor d before it proposes [R-1], and which answer
   the driver of a merge has had before it sends a command [R-4]. Answers may be of any age. *)
Definition proposable s r d c :=
  let once q top f := existsb (fun j => f (desc_at s q j)) (seq 1 top) in
  match c with
  | Thaw l g => once l (size s l) (fun e => gave_up e r g)  (* The abandon was answered. *)
  | Put k _ => thawed d && owns d k
  | Split _ child => thawed d && (size s child =? 0)  (* [R-2] *)
  | Begin q j => thawed d && has s q j && negb (existsb (Nat.eqb q) (absorbed d))
  | Merge q j => thawed d && existsb (fun a => yes (nodes_eq a [r; gen d; q; j])) (vouched s)
  | End q g => thawed d &&  (* The thaw was answered. *)
      once q (reached s q) (fun e => (g <? gen e) && negb (frozen_from e r g))
  | _ => thawed d
  end.

Inductive action :=
| Commit (r i : nat) (c : command)  (* c is committed, which was proposed at the applied index i. *)
| Vouch (l i q j : nat)  (* A driver that has seen l at i then gets q's answer to a freeze. *)
| Apply (n r : nat)      (* The store n applies the next entry of r. *)
| Install (n r m age : nat)  (* It takes a snapshot of r from any state of the store m. *)
| Remove (n r : nat) | Crash (n age : nat).  (* A crash takes it back to any earlier state. *)

Definition allowed s a := match a with
  | Commit r i c => has s r i && proposable s r (desc_at s r i) c &&
      (gen (desc_at s r i) =? gen (desc_at s r (size s r)))  (* [R-1] *)
  | Vouch l i q j => has s l i && has s q j && (reached s q <=? j)  (* Its leader is current. *)
  | Apply n r => let i := applied (now s n) in (0 <? i r) && (i r <? size s r) &&
      match cmd (logs s r (S (i r))) with Merge q j => j <=? i q | _ => true end  (* [R-4] *)
  | _ => true
  end.

Definition put c (t : nat -> list nat) := match c with Put k v => set t k (v :: t k) | _ => t end.
Definition append s r e := State (set (size s) r (S (size s r)))
  (set (logs s) r (set (logs s r) (S (size s r)) e)) (history e) (vouched s) (reached s) (images s).
Definition become s n x := State (size s) (logs s) (written s) (vouched s)
  (fun r => max (reached s r) (applied x r)) (set (images s) n (x :: images s n)).
Definition effect s a : option state := match a with
  | Commit r _ c => let d := desc_at s r (size s r) in option_map (fun e =>
      let t := append s r (Entry c e (put c (written s))) in
      match c with
      | Split k child => append t child
          (Entry (Born r (size t r)) (Descriptor k (hi d) (gen e) None None []) (written s))
      | _ => t
      end) (after s r d c)
  | Vouch l i q j => Some (State (size s) (logs s) (written s)
      ([l; gen (desc_at s l i); q; j] :: vouched s) (reached s) (images s))
  | Apply n r => let x := now s n in let i := S (applied x r) in let c := cmd (logs s r i) in
      let a := set (applied x) r i in  (* No split and no merge moves a row. *)
      Some (become s n (Store match c with Split _ q => set a q 1 | Merge q _ => set a q 0
                                         | _ => a end (put c (rows x))))
  | Install n r m age => match nth_error (images s m) age with None => None | Some y =>
      let x := now s n in let d := desc_at s r (applied y r) in need 0 <? applied y r;
      let apart q := let e := desc_at s q (applied x q) in (hi e <=? lo d) || (hi d <=? lo e) in
      Some (become s n (Store (set (fun q => if apart q then applied x q else 0) r (applied y r))
                              (fun k => if owns d k then rows y k else rows x k))) end
  | Remove n r => Some (become s n (Store (set (applied (now s n)) r 0) (rows (now s n))))
  | Crash n age => option_map (become s n) (nth_error (images s n) age)
  end.
Definition step s a := need allowed s a; effect s a.
Definition start top := let first := set (fun _ => 0) 0 1 in
  State first (fun _ _ => Entry (Born 0 0) (Descriptor 0 top 1 None None []) (fun _ => []))
        (fun _ => []) [] first (fun _ => [Store first (fun _ => [])]).

(* The store's replica of r has the key k by its own descriptor, which may lag. *)
Definition keeps s x r k := (0 <? applied x r) && owns (desc_at s r (applied x r)) k.
(* [R-1] [R-6] [H-15] It may answer for k. A lease or permit implies the last condition. *)
Definition serves s n r k := let i := applied (now s n) r in
  keeps s (now s n) r k && thawed (desc_at s r i) && (reached s r <=? i).
End Ranges.
