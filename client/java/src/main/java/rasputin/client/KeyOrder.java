// Lets the operations of a pipeline on one key take turns [L-38].

package rasputin.client;

import com.google.protobuf.ByteString;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;

/** Knows the keys that have an operation under way, or are barred. Its queue's lock guards it. */
final class KeyOrder {
  private static final int BARRED_BYTES_MAX = 16 << 20;
  /** A barred key needs about so much memory beside its bytes. */
  private static final int OVERHEAD_BYTES = 512;

  /** One key of a collection, with what waits for it. Only these two count for equality. */
  static final class Line {
    private final String collection;
    private final ByteString key;
    private final int hash;
    /** This is null until an operation has to wait. */
    private Deque<PipelineTask<?>> waiting;
    /** Gets up to this id waited already when the present operation got its turn. */
    private long sharedUpTo;
    /** An operation then succeeded, or 0. */
    private long succeededAt;
    /** This is set once a write has had an unknown outcome. */
    private Failure bar;

    Line(String collection, ByteString key) {
      this.collection = collection;
      this.key = key;
      hash = 31 * collection.hashCode() + key.hashCode();
    }

    @Override
    public boolean equals(Object other) {
      return other instanceof Line that && key.equals(that.key)
          && collection.equals(that.collection);
    }

    @Override
    public int hashCode() {
      return hash;
    }
  }

  private final Map<Line, Line> lines = new HashMap<>();
  private int barredBytes;
  /** With this, all keys are barred, because there were too many to remember. */
  private Failure bar;

  /** Returns the failure of the operations behind a write that has failed. */
  static Failure behind(RasputinException cause) {
    String advice = cause.outcomeUnknown()
        ? "may still be executed; read its key, and go on with a new pipeline: "
        : "has failed; mend the cause, and start both again: ";
    return Failure.of(Code.FAILED_PRECONDITION, Reason.FAILED_PRECONDITION, "this operation was "
        + "not executed, because an earlier write of the pipeline " + advice + cause.getMessage());
  }

  /** Gives an operation its turn, or makes it wait. It throws if the key is barred. */
  void enter(PipelineTask<?> task, Line own) {
    if (bar != null) {
      throw bar.toException();
    }
    Line busy = lines.putIfAbsent(own, own);
    task.line = busy == null ? own : busy;
    if (busy == null) {
      return;
    }
    if (busy.bar != null) {
      throw busy.bar.toException();
    }
    if (busy.waiting == null) {
      busy.waiting = new ArrayDeque<>();
    }
    PipelineTask<?> last = busy.waiting.peekLast();
    Object read = task.operation.read();
    if (last != null && read != null && read.equals(last.operation.read())) {
      task.group = last.group;
    }
    task.held = true;
    busy.waiting.add(task);
  }

  /** Removes a get that shares the outcome of this operation. It returns null if there is none. */
  PipelineTask<?> takeSharer(PipelineTask<?> task) {
    Line line = task.line;
    PipelineTask<?> first = task.held || line.waiting == null ? null : line.waiting.peek();
    return first != null && first.group == task.group && first.id <= line.sharedUpTo
        ? line.waiting.remove()
        : null;
  }

  /** Removes all that waits behind an operation, and returns it in its order. */
  Deque<PipelineTask<?>> takeBehind(PipelineTask<?> task) {
    Deque<PipelineTask<?>> waiting = task.line.waiting;
    Deque<PipelineTask<?>> behind = new ArrayDeque<>();
    while (waiting != null && !waiting.isEmpty() && waiting.peekLast().id > task.id) {
      behind.addFirst(waiting.removeLast());
    }
    return behind;
  }

  /** Refuses all later operations on the key of a write. Nothing may wait behind it. */
  void bar(PipelineTask<?> write, Failure why) {
    write.line.bar = why;
    write.line.waiting = null;
    barredBytes += write.line.key.size() + OVERHEAD_BYTES;
    if (barredBytes > BARRED_BYTES_MAX) {
      bar = why;
    }
  }

  /** Removes an operation that has ended. It returns the one whose turn begins, or null. */
  PipelineTask<?> leave(PipelineTask<?> task, boolean succeeded) {
    Line line = task.line;
    if (task.held) {
      line.waiting.remove(task);
      return null;
    }
    if (line.waiting == null || line.waiting.isEmpty()) {
      if (line.bar == null) {
        lines.remove(line);
      }
      return null;
    }
    if (succeeded) {
      line.succeededAt = System.nanoTime();
    }
    line.sharedUpTo = line.waiting.peekLast().id;
    PipelineTask<?> next = line.waiting.remove();
    renewTimeout(next);
    next.held = false;
    return next;
  }

  /** Lets a timeout begin anew with each success ahead, so that a long line does not fail. */
  static void renewTimeout(PipelineTask<?> task) {
    if (task.held && task.line.succeededAt != 0) {
      task.repeats.queueUntil(task.line.succeededAt + task.timeout);
      task.repeats.noteQueueing();
    }
  }
}
