(* Words in which the examples tell runs of a whole system. *)
Require Export Play System ClockExamples LogFacts.
Require Import ZArith.

Definition leasing n es := map (fun e => InGroup n (Lease e)) es.
Definition does n es := leasing n (map Log es).
Definition stands n t := does n [Stand t; Sync].
Definition votes z t c := does z [Raise t; Vote c; Sync; Sync].
Definition accepts z k := does z [Accept k; Sync].
Definition binds z a := leasing z [Bind a; Log Sync].
Definition supports z a := map (InPair z a) first_grant.
(* The promise of z to a expires and is withdrawn. Both clocks run at the same rate. *)
Definition withdraws z a := map (InPair z a) [Elapse 2041 2041; EndPromise; PersistLowest 2].
Definition reads_by_lease n r k := map (InGroup n) [Arrive r; ClearByLease r; Answer r k].
