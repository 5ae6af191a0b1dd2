(* Extracts the specification to OCaml for the checker of traces. Numbers become the machine's
   integers. The readers admit no number above a billion, so that none overflows. *)
Require Import Extraction ExtrOcamlBasic ExtrOcamlNatInt.
Require Reads Clocks.

Extract Inlined Constant Nat.eqb => "(fun (a : int) b -> a = b)".
Extract Inlined Constant Nat.leb => "(fun (a : int) b -> a <= b)".
Extract Inlined Constant Nat.ltb => "(fun (a : int) b -> a < b)".
Extract Inlined Constant PeanoNat.Nat.eqb => "(fun (a : int) b -> a = b)".
Extract Inlined Constant PeanoNat.Nat.leb => "(fun (a : int) b -> a <= b)".
Extract Inlined Constant PeanoNat.Nat.ltb => "(fun (a : int) b -> a < b)".
Extract Inlined Constant PeanoNat.Nat.eq_dec => "(fun (a : int) b -> a = b)".

Extraction "harpoon.ml" Reads.read_step Reads.read_start Leases.not_withdrawn
  Clocks.pair_step Clocks.pair_start Clocks.counts Clocks.is_sound BinInt.Z.sub.
