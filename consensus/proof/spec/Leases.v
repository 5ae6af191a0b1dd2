(* Bindings, releases and the leader lease, on top of Replication.v. This layer has no time. *)
Require Export Replication.

Record lease_state := LeaseState {
  base : state;
  reign : node -> option (nat * nat);  (* The first and last term whose bindings a leader counts. *)
  resigned : node -> nat;              (* The highest term that a replica has given up [H-7]. *)
  lowest : node -> node -> nat }.      (* The lowest epoch that a grantor accepts of a holder. *)

Inductive lease_action :=
| Log (e : action)           (* A step of the log. A bound replica votes for nobody else [H-4]. *)
| Win (keep : bool)          (* The replica is elected, and may keep its lease [H-12]. *)
| Resign                     (* It becomes unable to serve [H-7]. *)
| Bind (a : node)            (* The leader a binds it at the epoch that it supports [H-4] [H-8]. *)
| Unbind                     (* It forgets a binding that has ended, or accepts another leader. *)
| Release (t : nat)          (* It hears that the leader of t has resigned [H-11]. *)
| Withdraw (a : node) (e : nat).  (* Its store withdraws the epochs of a below e [S-4] [S-5]. *)

(* The holder a counts on the support of the grantor z at the epoch e. System.v lets clocks decide
   that. The trace checker allows every epoch that is not withdrawn. *)
Definition support := node -> node -> nat -> bool.
Definition not_withdrawn s : support := fun z a e => lowest s z a <=? e.

Definition bound_to s z := let p := promised (current (base s) z) in
  match binding p with
  | Some (a, t, e) => need (released p <? t) && (lowest s z a <=? e); Some a
  | None => None
  end.
Definition may_vote s z c := match bound_to s z with Some a => a =? c | None => true end.
Definition reigns s n := if reign s n then true else false.
Definition won s t f := existsb (fun '(u, c, _) => (u =? t) && f c) (elected (past (base s))).

(* [H-1] [H-6] A leader counts itself, and durable bindings of its reign at a supported epoch. *)
Definition counted (on : support) s a t0 t z := (z =? a) || existsb (fun x =>
  match binding (promised x) with
  | Some (a', u, e) => (a' =? a) && (t0 <=? u) && (u <=? t) && on z a e
  | None => false
  end) (durable (past (base s)) z).
Definition has_lease first on s a :=
  match reign s a with
  | Some (t0, t) => quorum (config_of first (led (past (base s)) t)) (counted on s a t0 t)
  | None => false
  end.

Definition lease_step first on s '((n, e) : node * lease_action) : option lease_state :=
  let x := current (base s) n in let t := term x in
  let log_step e r := option_map (fun b => LeaseState b r (resigned s) (lowest s))
                                 (step first (base s) (n, e)) in
  let record b r := log_step (Rebind (Promise b r)) (reign s) in
  match e, reign s n with
  | Log e, _ =>
      need match e with
           | Elect | Rebind _ => false
           | Stand _ => may_vote s n n
           | Vote c => may_vote s n c && negb (reigns s n)
           | Crash _ => negb (reigns s n)
           | _ => true
           end;
      log_step e (reign s)
  | Win false, None => log_step Elect (set (reign s) n (Some (t, t)))
  | Win true, Some (t0, t1) =>
      need quorum (config_of first (entries x))
             (fun z => counted on s n t0 t1 z && voted (past (base s)) t n (entries x) z) &&
           has_lease first on s n;
      log_step Elect (set (reign s) n (Some (t0, t)))
  | Resign, Some (_, t1) =>
      Some (LeaseState (base s) (set (reign s) n None) (set (resigned s) n t1) (lowest s))
  | Bind a, _ => need won s t (Nat.eqb a) && (released (promised x) <? t);
      record (Some (a, t, lowest s n a)) (released (promised x))
  | Unbind, _ =>
      need match bound_to s n with Some a => won s t (fun c => negb (c =? a)) | None => true end;
      record None (released (promised x))
  | Release u, _ => need won s u (fun c => u <=? resigned s c); record (binding (promised x)) u
  | Withdraw a e, _ => need lowest s n a <=? e;
      Some (LeaseState (base s) (reign s) (resigned s) (set (lowest s) n (set (lowest s n) a e)))
  | _, _ => None
  end.

Definition lease_start := LeaseState start (fun _ => None) (fun _ => 0) (fun _ _ => 1).
