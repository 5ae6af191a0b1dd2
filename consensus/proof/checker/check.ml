(* Checks traces against the extracted specification: check [FILE...]

   The files, or else the standard input, hold any number of traces. A trace begins with a line
   `KEYWORD ... NAME`, whose keyword selects the reader, and closes with `end`. Lines that begin
   with `#` are comments. The exit code is 0 if there was a trace and all traces were accepted.
   Only accepted traces add to the counts. *)

let readers = [ Group.reader; Store_leases.reader ]

type trace = { name : string; read : string list -> unit; counts : (string, int ref) Hashtbl.t }
type position = Between | Within of trace | Skipping

let accepted = ref 0
let rejected = ref 0
let totals = Hashtbl.create 64

let add counts kind n =
  match Hashtbl.find_opt counts kind with
  | Some count -> count := !count + n
  | None -> Hashtbl.add counts kind (ref n)

let reject name line text =
  incr rejected;
  Printf.printf "rejected %s line %d: %s\n%!" name line text;
  Skipping

let close line = function
  | Within trace -> ignore (reject trace.name line "the trace is cut short")
  | Between | Skipping -> ()

let begin_trace (reader : Reader.t) words line text =
  let counts = Hashtbl.create 64 in
  match List.rev (List.tl words) with
  | [] -> reject "-" line text
  | name :: rest -> (
      try Within { name; counts; read = reader.start (fun k -> add counts k 1) (List.rev rest) }
      with Reader.Rejected -> reject name line text)

let advance position line text =
  let words = String.split_on_char ' ' text in
  match (List.find_opt (fun r -> r.Reader.keyword = List.hd words) readers, position) with
  | Some reader, _ ->
      close line position;
      begin_trace reader words line text
  | None, Within trace when text = "end" ->
      incr accepted;
      Hashtbl.iter (fun kind count -> add totals kind !count) trace.counts;
      Between
  | None, Within trace -> (
      try trace.read words; position with Reader.Rejected -> reject trace.name line text)
  | None, Between -> reject "-" line text
  | None, Skipping -> if text = "end" then Between else Skipping

let check channel =
  let rec from position line =
    match input_line channel with
    | exception End_of_file -> close line position
    | text when text <> "" && text.[0] = '#' -> from position (line + 1)
    | text -> from (advance position line text) (line + 1)
  in
  from Between 1

let check_file path =
  let channel = open_in path in
  check channel;
  close_in channel

let print_count title kind =
  Printf.printf "%s %s %d\n" title kind
    (match Hashtbl.find_opt totals kind with Some count -> !count | None -> 0)

let () =
  (try
     match List.tl (Array.to_list Sys.argv) with
     | [] -> check stdin
     | paths -> List.iter check_file paths
   with Sys_error message -> prerr_endline message; exit 2);
  Printf.printf "accepted %d, rejected %d\n" !accepted !rejected;
  List.iter (fun r -> List.iter (print_count "step") r.Reader.steps) readers;
  List.iter (fun r -> List.iter (print_count "observation") r.Reader.observations) readers;
  exit (if !accepted > 0 && !rejected = 0 then 0 else 1)
