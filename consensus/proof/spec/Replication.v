(* Elections and the replicated log of one group. This layer knows nothing of leases or clocks.
   There are no messages. A guard consults a history that only grows, so whatever a replica once
   said may arrive at any time, any number of times, or never. *)
Require Export Logs.

(* What a replica writes to its disk. A vote remembers the candidate's log. A binding names a
   leader, a term and an epoch [H-4]. Only Leases.v gives a meaning to the promise. *)
Record promise := Promise { binding : option (node * nat * nat); released : nat }.
Record stored :=
  Stored { term : nat; vote : option (node * log); entries : log; promised : promise }.
Definition newest := hd (Stored 0 None [] (Promise None 0)).

Inductive role := Follower | Candidate | Leader.
(* `written` has all states that no crash has lost. The newest ones may not be durable yet. *)
Record replica := Replica { written : list stored; is : role }.
(* The log up to the commit index, the term in which it learnt that, and the applied log. *)
Record machine := Machine { known : log; known_in : nat; applied : log }.
Record history := History {
  elected : list (nat * node * log);  (* The term, winner and winner's log of each election. *)
  led : nat -> log;                   (* The longest log that the leader of a term has had. *)
  durable : node -> list stored }.    (* The written states that have reached the disk. *)
Record state := State {
  replicas : node -> replica; past : history; machines : node -> machine;
  commits : list (nat * node * log);  (* What a leader has committed in its term. *)
  published : list (nat * log) }.     (* What was applied, with `known_in`. Others learn from it. *)

Inductive action :=
| Raise (t : nat)    (* The replica adopts a higher term. *)
| Stand (t : nat)    (* It votes for itself in a higher term. Even a leader may do so [H-12]. *)
| Vote (c : node)    (* It votes once in a term, for a log that ranks high enough [H-2] [H-3]. *)
| Elect              (* It wins with durable votes, among them its own [H-1] [H-2]. *)
| Propose (b : body) (* It appends. A configuration needs the previous one applied [H-14]. *)
| Accept (k : nat)   (* It takes the first k entries of the leader of its term. *)
| Pull (t k : nat)   (* It takes the first k entries that the leader of t once had [H-13]. *)
| Install (k : nat)  (* It replaces its log by a snapshot at index k [H-13] [H-19]. *)
| Commit (k : nat)   (* It commits an entry of its term that a quorum holds durably [H-9]. *)
| Learn (k : nat)    (* It hears of a commit that another replica has applied [H-15] [H-19]. *)
| Apply (k : nat)    (* It applies up to k, once the term of that knowledge is durable [H-19]. *)
| Rebind (p : promise)  (* It writes another binding or released term. *)
| Sync               (* Its oldest waiting write becomes durable. *)
| Abdicate           (* It stops leading or campaigning [H-7]. *)
| Crash (k : nat).   (* It loses all waiting writes, and restarts with the applied index k. *)

Definition current s n := newest (written (replicas s n)).
Definition votes_for a c l :=
  match vote a with Some (c', l') => (c' =? c) && yes (log_eq l' l) | None => false end.
Definition voted h t c l z := existsb (fun a => (term a =? t) && votes_for a c l) (durable h z).
Definition held h t p z := existsb (fun a => (term a =? t) && holds (entries a) p) (durable h z).
(* [H-14] The configuration in force is the last one in the log, or else the group's first one. *)
Definition config_of (first : config) l := hd first (configs l).

Definition step first (s : state) '((n, e) : node * action) : option state :=
  let h := past s in let r := replicas s n in let m := machines s n in
  let a := current s n in let t := term a in let l := entries a in
  let become h w role :=
    Some (State (set (replicas s) n (Replica w role)) h (machines s) (commits s) (published s)) in
  let write t v l := become h (Stored t v l (promised a) :: written r) in
  let advance m cs ps := Some (State (replicas s) h (set (machines s) n m) cs ps) in
  match e, is r with
  | Raise u, _ => need t <? u; write u None l Follower
  | Stand u, _ => need t <? u; write u (Some (n, l)) l Candidate
  | Vote c, _ =>
      match vote a, find (fun b => (term b =? t) && votes_for b c (entries b)) (durable h c) with
      | None, Some b => need ranks_le l (entries b); write t (Some (c, entries b)) l Follower
      | _, _ => None
      end
  | Elect, Candidate =>
      need voted h t n l n && quorum (config_of first l) (voted h t n l);
      become (History ((t, n, l) :: elected h) (set (led h) t l) (durable h)) (written r) Leader
  | Propose b, Leader =>
      need match b with Command _ => true | Members c =>
        follows (config_of first l) c && (length (configs l) <=? length (configs (applied m))) end;
      become (History (elected h) (set (led h) t ((t, b) :: l)) (durable h))
             (Stored t (vote a) ((t, b) :: l) (promised a) :: written r) Leader
  | Accept k, _ => let p := upto k (led h t) in
      if holds l p then become h (written r) Follower else write t (vote a) p Follower
  | Pull u k, _ => let p := upto k (led h u) in
      need ranks_le l p && (last_term p <=? t) && holds p (known m); write t (vote a) p Follower
  | Install k, _ =>
      match find (fun '(u, q) => (u <=? t) && (k <=? length q)) (published s) with
      | Some (_, q) => need negb (holds l (upto k q)); write t (vote a) (upto k q) Follower
      | None => None
      end
  | Commit k, Leader => let p := upto k l in
      need (length (known m) <? length p) && (last_term p =? t) &&
           quorum (config_of first l) (held h t p);
      advance (Machine p t (applied m)) ((t, n, p) :: commits s) (published s)
  | Learn k, _ => let p := upto k l in
      need (length (known m) <? length p) &&
           existsb (fun '(u, q) => (u <=? t) && holds q p) (published s);
      advance (Machine p t (applied m)) (commits s) (published s)
  | Apply k, _ => let p := upto k l in
      need (length (applied m) <? length p) && (length p <=? length (known m)) &&
           (known_in m <=? term (newest (durable h n)));
      advance (Machine (known m) (known_in m) p) (commits s) ((known_in m, p) :: published s)
  | Rebind p, role => become h (Stored t (vote a) l p :: written r) role
  | Sync, role => let k := length (durable h n) in
      need k <? length (written r);
      become (History (elected h) (led h) (set (durable h) n (upto (S k) (written r))))
             (written r) role
  | Abdicate, _ => become h (written r) Follower
  | Crash k, _ => let p := upto k (applied m) in let disk := newest (durable h n) in
      need holds (entries disk) p;
      Some (State (set (replicas s) n (Replica (durable h n) Follower)) h
                  (set (machines s) n (Machine p (term disk) p)) (commits s) (published s))
  | _, _ => None
  end.

Definition start := State (fun _ => Replica [] Follower) (History [] (fun _ => []) (fun _ => []))
                          (fun _ => Machine [] 0 []) [] [].

(* The log p was committed in the term t or earlier. *)
Definition committed s t p :=
  p = [] \/ exists u c q, In (u, c, q) (commits s) /\ u <= t /\ prefix p q.
