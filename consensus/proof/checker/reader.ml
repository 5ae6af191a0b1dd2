(* What the readers of all kinds of trace share. *)

(* A reader raises this for a line that is malformed or that the specification refuses. *)
exception Rejected

let need condition = if not condition then raise Rejected

(* Reads a decimal number of at most nine digits. *)
let number word =
  need (word <> "" && String.length word <= 9);
  need (String.for_all (fun c -> '0' <= c && c <= '9') word);
  int_of_string word

type t = {
  (* The first word of its traces. *)
  keyword : string;
  (* The names of all steps and of all observations that it counts. *)
  steps : string list;
  observations : string list;
  (* Takes a function that counts a name, and the words between the keyword and the trace's name.
     Returns the function that takes the words of each further line. *)
  start : (string -> unit) -> string list -> string list -> unit;
}
