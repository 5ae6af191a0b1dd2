(* Plays a list of events with any step function. A story that is refused ends where it began. *)
Require Export Logs.

Fixpoint play {S E} (step : S -> E -> option S) (s : S) (story : list E) : option S :=
  match story with
  | [] => Some s
  | e :: rest => match step s e with Some s' => play step s' rest | None => None end
  end.
Definition ending {S E} (step : S -> E -> option S) s story :=
  match play step s story with Some s' => s' | None => s end.
Lemma ending_is_reachable {S E} (step : S -> E -> option S) s story :
  reachable s step (ending step s story).
Proof.
  assert (All : forall x y, reachable s step x -> play step x story = Some y -> reachable s step y).
  { induction story as [|e rest IH]; simpl; intros x y R; [now intros [= <-]|].
    destruct (step x e) eqn:?; [eauto using by_step|easy]. }
  unfold ending. destruct (play step s story) eqn:?; eauto using at_start.
Qed.
