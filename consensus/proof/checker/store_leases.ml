(* Reads the trace of one ordered pair of stores, as LeaseTrace writes it. Only `take` changes the
   state of the specification, and it does so through the extracted `pair_step`.

   The first line is `stores D P SLOW FAST NAME`, and this timing must be sound. Below, E is an
   epoch and N a round. Instants and durations are nanoseconds, which stay Coq's exact integers.

   Each of these lines is one step:
     elapse H G               The holder's clock advances by H, and the grantor's by G.
     ask E N LENGTH           The holder, which must be at E, asks for a lease of that length.
     grant E N                The grantor grants that request.
     hear E N                 The answer that it is granted reaches the holder.
     expire E                 The grantor withdraws in memory, and must accept E as the lowest then.
     persist E                E has become the lowest accepted epoch on the grantor's disk.
     epoch E                  The holder draws a new epoch.
     holder_restarts E CLOCK  A process of the holder starts, and draws E.
     grantor_restarts CLOCK   A process of the grantor starts.

   The other lines are observations of the tables that groups read:
     counts E UNTIL           SupportFrom offers E until the holder's clock shows UNTIL.
     lowest E                 LowestAccepted says E. A table may lag, so E may be too low. *)

open Harpoon
open Reader

(* Reads a decimal number of at most 18 digits. *)
let long word =
  need (word <> "" && String.length word <= 18);
  need (String.for_all (fun c -> '0' <= c && c <= '9') word);
  let rec positive n =
    if n = 1 then XH else if n mod 2 = 0 then XO (positive (n / 2)) else XI (positive (n / 2)) in
  match int_of_string word with 0 -> Z0 | n -> Zpos (positive n)

let name = function
  | Elapse _ -> "Elapse" | AskSupport _ -> "AskSupport" | GrantSupport _ -> "GrantSupport"
  | HearGrant _ -> "HearGrant" | EndPromise -> "EndPromise" | PersistLowest _ -> "PersistLowest"
  | NewEpoch _ -> "NewEpoch" | HolderRestarts _ -> "HolderRestarts"
  | GrantorRestarts _ -> "GrantorRestarts"

let steps =
  [ "Elapse"; "AskSupport"; "GrantSupport"; "HearGrant"; "EndPromise"; "PersistLowest";
    "NewEpoch"; "HolderRestarts"; "GrantorRestarts" ]

let observations = [ "counts"; "lowest" ]

let required = function Some x -> x | None -> raise Rejected

(* Whether the holder would still count on the epoch in the last nanosecond before `until`, if
   nothing happened but that its clock advanced. It then does so at all instants before. *)
let counts_until timing state epoch until =
  let wait = Z.sub (Z.sub until (Zpos XH)) state.holder_clock in
  counts timing (required (pair_step timing state (Elapse (wait, Z0)))) epoch

let start count header =
  let timing =
    match List.map long header with
    | [ lease_time; promise_time; slow_rate; fast_rate ] ->
        { lease_time; promise_time; slow_rate; fast_rate }
    | _ -> raise Rejected
  in
  need (is_sound timing);
  let state = ref pair_start in
  let take event =
    state := required (pair_step timing !state event);
    count (name event)
  in
  (* The requests, by their epochs and rounds. *)
  let sent = Hashtbl.create 64 in
  let request e n = required (Hashtbl.find_opt sent (number e, number n)) in
  function
  | [ "elapse"; h; g ] -> take (Elapse (long h, long g))
  | [ "ask"; e; n; length ] ->
      need (number e = !state.holder_epoch && not (Hashtbl.mem sent (number e, number n)));
      Hashtbl.add sent (number e, number n)
        { asked_epoch = number e; asked_at = !state.holder_clock; asked_length = long length };
      take (AskSupport (long length))
  | [ "grant"; e; n ] -> take (GrantSupport (request e n))
  | [ "hear"; e; n ] -> take (HearGrant (request e n))
  | [ "expire"; e ] -> take EndPromise; need (number e = !state.lowest_in_memory)
  | [ "persist"; e ] -> take (PersistLowest (number e))
  | [ "epoch"; e ] -> take (NewEpoch (number e))
  | [ "holder_restarts"; e; clock ] -> take (HolderRestarts (number e, long clock))
  | [ "grantor_restarts"; clock ] -> take (GrantorRestarts (long clock))
  | [ "counts"; e; until ] ->
      need (counts_until timing !state (number e) (long until));
      count "counts"
  | [ "lowest"; e ] -> need (number e <= !state.lowest_epoch); count "lowest"
  | _ -> raise Rejected

let reader = { keyword = "stores"; steps; observations; start }
