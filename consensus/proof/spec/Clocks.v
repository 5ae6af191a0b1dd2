(* The store lease of one ordered pair of stores, a holder and a grantor, [S-1] to [S-6], [S-15]
   and [S-16]. Each has one correct clock. Messages may arrive late, many times or never. *)
Require Import ZArith Logs.

(* The longest lease D, the longest promise P, and the rates 1 - r and 1 + r in a common unit. *)
Record timing := Timing { lease_time : Z; promise_time : Z; slow_rate : Z; fast_rate : Z }.
Definition is_sound c := ((0 <? slow_rate c) && (slow_rate c <=? fast_rate c) &&
  (lease_time c * fast_rate c <=? promise_time c * slow_rate c))%Z.
Definition sound (c : timing) : Prop := is_sound c = true.

(* [S-15] The shortest promise for a lease. It stands to the lease as P does to D, rounded up. *)
Definition promise_for c (length : Z) : Z := (- (- (length * promise_time c) / lease_time c))%Z.

(* A request has an epoch, the holder's clock when it asked, and the length of the lease. *)
Record request := Request { asked_epoch : nat; asked_at : Z; asked_length : Z }.
Definition lease_end (q : request) : Z := asked_at q + asked_length q.
Definition among (q : request) := existsb (fun x => (asked_epoch x =? asked_epoch q) &&
  (asked_at x =? asked_at q)%Z && (asked_length x =? asked_length q)%Z).
Record store_pair := StorePair {
  holder_clock : Z; holder_epoch : nat;
  answered : list request;  (* The requests of its epoch that the holder knows as granted. *)
  grantor_clock : Z; promised_until : Z;
  lowest_in_memory : nat; lowest_epoch : nat;  (* The groups see only the latter, the durable. *)
  requests : list request; grants : list request }.  (* These two histories only grow. *)
Definition pair_start := StorePair 0 1 [] 0 0 1 1 [] [].

(* [S-3] The holder counts on a grant for its length from the sending of its request. *)
Definition counts (c : timing) (p : store_pair) (e : nat) : bool := (e =? holder_epoch p) &&
  existsb (fun q => holder_clock p <? lease_end q)%Z (answered p).

Inductive pair_event :=
| Elapse (on_holder on_grantor : Z) | AskSupport (length : Z) | GrantSupport (q : request)
| HearGrant (q : request) | EndPromise | PersistLowest (e : nat) | NewEpoch (e : nat)
| HolderRestarts (e : nat) (clock : Z) | GrantorRestarts (clock : Z).

Definition pair_step (c : timing) (p : store_pair) (event : pair_event) : option store_pair :=
  let 'StorePair h epoch heard g until memory disk asked given := p in
  let unused e := forallb (fun q => asked_epoch q <? e) asked in
  match event with
  | Elapse dh dg =>  (* The grantor's clock gains no more on the holder's than the rates allow. *)
      need ((0 <=? dg) && (dg * slow_rate c <=? dh * fast_rate c))%Z;
      Some (StorePair (h + dh) epoch heard (g + dg) until memory disk asked given)
  | AskSupport length =>  (* [S-15] Each round has its own length, of at most D. *)
      need ((0 <? length) && (length <=? lease_time c))%Z;
      Some (StorePair h epoch heard g until memory disk (Request epoch h length :: asked) given)
  | GrantSupport q =>  (* [S-2] A promise never shrinks. [S-5] It withdraws all lower epochs. *)
      need among q asked && (memory <=? asked_epoch q);
      let until' := Z.max until (g + promise_for c (asked_length q)) in
      Some (StorePair h epoch heard g until' (asked_epoch q) disk asked (q :: given))
  | HearGrant q =>  (* A grant is sent only when its epoch is durable. *)
      need among q given && (asked_epoch q <=? disk) && (asked_epoch q =? epoch);
      Some (StorePair h epoch (q :: heard) g until memory disk asked given)
  | EndPromise =>  (* [S-4] The withdrawal begins in memory, [S-16] on any evidence or on none. *)
      need (until <=? g)%Z; Some (StorePair h epoch heard g until (S memory) disk asked given)
  | PersistLowest e =>
      need (disk <=? e) && (e <=? memory);
      Some (StorePair h epoch heard g until memory e asked given)
  | NewEpoch e =>  (* [S-5] A new epoch is above all that were ever asked with. *)
      need unused e; Some (StorePair h e [] g until memory disk asked given)
  | HolderRestarts e clock =>  (* After a restart, a clock may show anything. *)
      need unused e; Some (StorePair clock e [] g until memory disk asked given)
  | GrantorRestarts clock =>  (* [S-6] It takes the durable epoch as promised for P from now. *)
      Some (StorePair h epoch heard clock (clock + promise_time c) disk disk asked given)
  end.
