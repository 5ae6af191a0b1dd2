(* One group with clocks. A leader counts a binding only while its store's clocks say that the
   support lasts [H-6], and only the store leases of Clocks.v withdraw an epoch [S-4]. Each pair of
   replicas has clocks of its own here, which allows more than stores with many replicas can do. *)
Require Export Reads Clocks.

Record system := System { group : read_state; pairs : node -> node -> store_pair }.
Inductive event := InGroup (n : node) (e : read_action) | InPair (z a : node) (e : pair_event).
Definition by_clocks c s : support := fun z a e => counts c (pairs s z a) e.

Definition system_step first c s (e : event) : option system :=
  let in_group n e ps :=
    option_map (fun g => System g ps) (read_step first (by_clocks c s) (group s) (n, e)) in
  match e with
  | InGroup _ (Lease (Withdraw _ _)) => None
  | InGroup n e => in_group n e (pairs s)
  | InPair z a e =>
      match pair_step c (pairs s z a) e with
      | Some p => in_group z (Lease (Withdraw a (lowest_epoch p)))
                           (set (pairs s) z (set (pairs s z) a p))
      | None => None
      end
  end.

Definition system_start := System read_start (fun _ _ => pair_start).
