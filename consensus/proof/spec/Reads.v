(* Reads by lease and by read index [H-10], on top of Leases.v. Each read has a number r. *)
Require Export Leases.

Record read := Read {
  asked_in : nat; index : nat;       (* The replica's term and commit index at the arrival. *)
  before : list (nat * node * log);  (* All commits at that instant. No guard looks at them. *)
  confirmed : list node;             (* Who has since been seen in no higher term. *)
  floor : option nat }.              (* Once cleared, it needs an applied entry of this term. *)
Record read_state := ReadState {
  leases : lease_state; reads : node -> nat -> option read; answers : list (read * log) }.

Inductive read_action :=
| Lease (e : lease_action)
| Arrive (r : nat)               (* A read arrives, or the round for it begins. *)
| Confirm (r : nat) (z : node)   (* The replica z answers the round. *)
| ClearByLease (r : nat)         (* The replica finds its lease valid. *)
| ClearByRound (r : nat)         (* A quorum has answered, and the replica still leads the term. *)
| Answer (r k : nat).            (* It answers with its state as of the applied index k. *)

Definition read_step first on s '((n, e) : node * read_action) : option read_state :=
  let b := base (leases s) in
  let put r x :=
    Some (ReadState (leases s) (set (reads s) n (set (reads s n) r (Some x))) (answers s)) in
  let with_read r f := match reads s n r with Some x => f x | None => None end in
  let clear r x t := put r (Read (asked_in x) (index x) (before x) (confirmed x) (Some t)) in
  match e, reign (leases s) n with
  | Lease e, _ => option_map (fun l => ReadState l (reads s) (answers s))
                             (lease_step first on (leases s) (n, e))
  | Arrive r, _ =>
      put r (Read (term (current b n)) (length (known (machines b n))) (commits b) [] None)
  | Confirm r z, _ => with_read r (fun x => need term (current b z) <=? asked_in x;
      put r (Read (asked_in x) (index x) (before x) (z :: confirmed x) (floor x)))
  | ClearByLease r, Some (t0, _) =>
      with_read r (fun x => need has_lease first on (leases s) n; clear r x t0)
  | ClearByRound r, Some (_, t) => with_read r (fun x =>
      need (asked_in x =? t) && quorum (config_of first (led (past b) t))
                                       (fun z => existsb (Nat.eqb z) (confirmed x));
      clear r x t)
  | Answer r k, _ => with_read r (fun x => let p := upto k (applied (machines b n)) in
      let reaches t := (t <=? last_term p) ||
        existsb (fun '(u, _, l) => (u =? t) && (length l <? length p)) (elected (past b)) in
      need match floor x with Some t => reaches t | None => false end && (index x <=? length p);
      Some (ReadState (leases s) (reads s) ((x, p) :: answers s)))
  | _, _ => None
  end.

Definition read_start := ReadState lease_start (fun _ _ => None) [].
