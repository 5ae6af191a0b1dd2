(* Why [H-12] asks for a quorum that is counted *and* has voted. If a valid lease were enough, as in
   version 0.2.0, two of five replicas could hold a lease at once, with correct clocks, and one of
   them would answer a stale read. consensus/core/testdata/stale_read.txt stages the same on real
   cores. *)
Require Import Stories.

Definition five := Config [1; 2; 3; 4; 5] [].

(* This is system_step, except that a leader keeps any lease that is valid. *)
Definition former_step (s : system) (e : event) : option system :=
  let g := group s in let l := leases g in
  match e with
  | InGroup n (Lease (Win true)) =>
      match reign l n, step five (base l) (n, Elect) with
      | Some (t0, _), Some b =>
          let reigns := set (reign l) n (Some (t0, term (current b n))) in
          need has_lease five (by_clocks defaults s) l n;
          Some (System (ReadState (LeaseState b reigns (resigned l) (lowest l)) (reads g)
              (answers g))
                       (pairs s))
      | _, _ => None
      end
  | _ => system_step five defaults s e
  end.

(* A is 1, X is 2, S is 3, Y is 4 and C is 5, in the words of consensus/README.md. *)
Definition until_the_reelection :=
  stands 1 1 ++ votes 2 1 1 ++ votes 3 1 1 ++ leasing 1 [Win false] ++
  (* C stands in term 2, and gets only the vote of Y for now. *)
  does 1 [Propose (Command 0); Sync] ++ accepts 2 1 ++ accepts 3 1 ++ does 1 [Commit 1; Apply 1] ++
  does 5 [Raise 1; Sync] ++ accepts 5 1 ++ stands 5 2 ++ votes 4 2 5 ++
  (* A binds X and S, and stands in term 3, where X and Y vote for it. *)
  supports 2 1 ++ supports 3 1 ++ binds 2 1 ++ binds 3 1 ++ stands 1 3 ++ votes 2 3 1 ++
  votes 4 3 1.
Definition story := until_the_reelection ++
  leasing 1 [Win true] ++ supports 4 1 ++ binds 4 1 ++
  (* The promise of S ends. Its vote elects C in term 2, and C's release frees X. *)
  withdraws 3 1 ++ votes 3 2 5 ++ leasing 5 [Win false; Resign] ++
  leasing 2 [Release 2; Log Sync] ++
  (* C wins term 4 with X and S, and commits a write. A still counts X and Y. *)
  stands 5 4 ++ votes 2 4 5 ++ votes 3 4 5 ++ leasing 5 [Win false] ++
  supports 2 5 ++ supports 3 5 ++ binds 2 5 ++ binds 3 5 ++
  does 5 [Propose (Command 9); Sync] ++ accepts 2 2 ++ accepts 3 2 ++ does 5 [Commit 2] ++
  reads_by_lease 1 0 1.

Theorem former_rule_serves_a_stale_read : exists s, reachable system_start former_step s /\
  map (has_lease five (by_clocks defaults s) (leases (group s))) [1; 5] = [true; true] /\
  existsb (fun '(x, p) => existsb (fun '(_, _, q) => negb (holds p q)) (before x))
          (answers (group s)) = true.
Proof.
  exists (ending former_step system_start story). split; [apply ending_is_reachable|now vm_compute].
Qed.

(* The rule of Leases.v follows the same story up to the re-election, and refuses to keep the
   lease. *)
Example present_rule_refuses :
  match play (system_step five defaults) system_start until_the_reelection with
  | Some s => system_step five defaults s (InGroup 1 (Lease (Win true))) = None
  | None => False
  end.
Proof. now vm_compute. Qed.
