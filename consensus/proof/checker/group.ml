(* Reads the trace of one group, as CoreTrace writes it. Only `take` changes the state of the
   specification, and it does so through the extracted `read_step`.

   The first line is `group VOTERS NAME`. Below, N, A and Z are replicas, T is a term, K an index,
   E an epoch and R the number of a read. VOTERS is a list such as 1,2,3. A BODY is the number of a
   command, or VOTERS/OUTGOING. An ENTRY is T:BODY.

   Each of these lines is the step of the same name, which the replica N takes:
     raise N T     stand N T      vote N A       win N KEEP     resign N      abdicate N
     accept N K    pull N T K     install N K    commit N K     learn N K     crash N K
     bind N A      unbind N       release N T    withdraw N A E               propose N BODY
     arrive N R    confirm N R Z  clear-by-lease N R            clear-by-round N R
     answer N R K  apply N K ENTRY...  (the entries must be the ones that the step applies)
   The line `restore N T K` is the Apply of a snapshot, whose last entry must have the term T.
   The line `durable N` is one Sync for each step that the oldest waiting `write` of N covers.

   The other lines are observations, with which the state must agree:
     write N STORED    N hands a write to its disk. It covers all steps that N has taken so far.
     start N K STORED  A core starts from its disk, with the applied index K.
     members N BODY    This configuration is in force at N.
     held N T K        A message leaves that acknowledges the first K entries of the leader of T.
     voted N T A       A message leaves that vouches for a vote for A in T.
     bound N A T E     A message leaves that vouches for a binding.
     lease N           The core takes its leader lease for valid.
   STORED is `T VOTE A T E RELEASED K ENTRY...`: the term, the vote, the binding, the released term
   and the entries that follow the index K. Zeros stand for no vote and for no binding. *)

open Harpoon
open Reader

let nodes word = if word = "" then [] else List.map number (String.split_on_char ',' word)

let body word =
  match String.split_on_char '/' word with
  | [ voters; outgoing ] -> Members { voters = nodes voters; outgoing = nodes outgoing }
  | _ -> Command (number word)

let entry word =
  match String.split_on_char ':' word with
  | [ t; b ] -> (number t, body b)
  | _ -> raise Rejected

(* Requires that the log consists of k entries and then those in `words`. *)
let need_entries log k words =
  let rec older log = function
    | [] -> log
    | word :: rest -> (
        match log with e :: log when e = entry word -> older log rest | _ -> raise Rejected)
  in
  need (List.length (older log (List.rev words)) = k)

let need_stored x = function
  | t :: v :: a :: u :: e :: r :: k :: entries ->
      let binding = ((number a, number u), number e) in
      need (x.term = number t && Option.fold ~none:0 ~some:fst x.vote = number v);
      need (Option.value x.promised.binding ~default:((0, 0), 0) = binding);
      need (x.promised.released = number r);
      need_entries x.entries (number k) entries
  | _ -> raise Rejected

(* The names under which a step counts. Elect and Rebind occur only within steps of Leases.v. *)
let names = function
  | Lease (Log e) -> (
      match e with
      | Raise _ -> [ "Raise" ] | Stand _ -> [ "Stand" ] | Vote _ -> [ "Vote" ]
      | Propose (Command _) -> [ "ProposeCommand" ]
      | Propose (Members { outgoing = []; _ }) -> [ "ProposeMembers" ]
      | Propose (Members _) -> [ "ProposeJoint" ]
      | Accept _ -> [ "Accept" ] | Pull _ -> [ "Pull" ] | Install _ -> [ "Install" ]
      | Commit _ -> [ "Commit" ] | Learn _ -> [ "Learn" ] | Apply _ -> [ "Apply" ]
      | Sync -> [ "Sync" ] | Abdicate -> [ "Abdicate" ] | Crash _ -> [ "Crash" ]
      | Elect -> [ "Elect" ] | Rebind _ -> [ "Rebind" ])
  | Lease (Win keep) -> [ "Elect"; (if keep then "WinTrue" else "WinFalse") ]
  | Lease Resign -> [ "Resign" ]
  | Lease (Bind _) -> [ "Rebind"; "Bind" ]
  | Lease Unbind -> [ "Rebind"; "Unbind" ]
  | Lease (Release _) -> [ "Rebind"; "Release" ]
  | Lease (Withdraw _) -> [ "Withdraw" ]
  | Arrive _ -> [ "Arrive" ] | Confirm _ -> [ "Confirm" ] | Answer _ -> [ "Answer" ]
  | ClearByLease _ -> [ "ClearByLease" ] | ClearByRound _ -> [ "ClearByRound" ]

let steps =
  [ "Raise"; "Stand"; "Vote"; "Elect"; "ProposeCommand"; "ProposeMembers"; "ProposeJoint";
    "Accept"; "Pull"; "Install"; "Commit"; "Learn"; "Apply"; "Rebind"; "Sync"; "Abdicate"; "Crash";
    "WinTrue"; "WinFalse"; "Resign"; "Bind"; "Unbind"; "Release"; "Withdraw";
    "Arrive"; "Confirm"; "ClearByLease"; "ClearByRound"; "Answer" ]

let observations = [ "write"; "start"; "members"; "held"; "voted"; "bound"; "lease" ]

let action verb numbers =
  let log e = Lease (Log e) in
  match (verb, numbers) with
  | "raise", [ t ] -> log (Raise t)
  | "stand", [ t ] -> log (Stand t)
  | "vote", [ a ] -> log (Vote a)
  | "accept", [ k ] -> log (Accept k)
  | "pull", [ t; k ] -> log (Pull (t, k))
  | "install", [ k ] -> log (Install k)
  | "commit", [ k ] -> log (Commit k)
  | "learn", [ k ] -> log (Learn k)
  | "abdicate", [] -> log Abdicate
  | "crash", [ k ] -> log (Crash k)
  | "win", [ ((0 | 1) as keep) ] -> Lease (Win (keep = 1))
  | "resign", [] -> Lease Resign
  | "bind", [ a ] -> Lease (Bind a)
  | "unbind", [] -> Lease Unbind
  | "release", [ t ] -> Lease (Release t)
  | "withdraw", [ a; e ] -> Lease (Withdraw (a, e))
  | "arrive", [ r ] -> Arrive r
  | "confirm", [ r; z ] -> Confirm (r, z)
  | "clear-by-lease", [ r ] -> ClearByLease r
  | "clear-by-round", [ r ] -> ClearByRound r
  | "answer", [ r; k ] -> Answer (r, k)
  | _ -> raise Rejected

let start count header =
  let first =
    match header with [ v ] -> { voters = nodes v; outgoing = [] } | _ -> raise Rejected in
  let state = ref read_start in
  let take n e =
    match read_step first (not_withdrawn !state.leases) !state (n, e) with
    | Some next -> state := next; List.iter count (names e)
    | None -> raise Rejected
  in
  (* For each waiting write of a replica, how many states the replica had written with it. *)
  let writes = Hashtbl.create 8 in
  let waiting n = Option.value (Hashtbl.find_opt writes n) ~default:[] in
  let read verb n words =
    let s = !state.leases in
    let h = s.base.past and applied = (s.base.machines n).applied in
    let observe agrees = need agrees; count verb in
    match (verb, words) with
    | "propose", [ b ] -> take n (Lease (Log (Propose (body b))))
    | "apply", k :: entries ->
        take n (Lease (Log (Apply (number k))));
        need (List.length applied + List.length entries = number k);
        need_entries (!state.leases.base.machines n).applied (List.length applied) entries
    | "durable", [] -> (
        match waiting n with
        | [] -> raise Rejected
        | covered :: later ->
            Hashtbl.replace writes n later;
            for _ = List.length (h.durable n) + 1 to covered do take n (Lease (Log Sync)) done)
    | "write", stored ->
        need_stored (current s.base n) stored;
        Hashtbl.replace writes n (waiting n @ [ List.length (s.base.replicas n).written ]);
        count verb
    | "start", k :: stored ->
        need_stored (newest (h.durable n)) stored;
        observe (List.length applied = number k && (s.base.replicas n).written = h.durable n)
    | "members", [ b ] -> observe (body b = Members (config_of first (current s.base n).entries))
    | _ -> (
        match (verb, List.map number words) with
        | "restore", [ t; k ] ->
            take n (Lease (Log (Apply k)));
            need (last_term (!state.leases.base.machines n).applied = t)
        | "held", [ t; k ] ->
            observe (k <= List.length (h.led t) && held h t (upto k (h.led t)) n)
        | "voted", [ t; a ] ->
            observe (List.exists (fun x -> x.term = t && voted h t a x.entries n) (h.durable a))
        | "bound", [ a; t; e ] -> observe (a <> n && counted (fun _ _ e' -> e' = e) s a t t n)
        | "lease", [] -> observe (has_lease first (not_withdrawn s) s n)
        | _, numbers ->
            take n (action verb numbers);
            if verb = "crash" then Hashtbl.remove writes n)
  in
  function verb :: n :: words -> read verb (number n) words | _ -> raise Rejected

let reader = { keyword = "group"; steps; observations; start }
