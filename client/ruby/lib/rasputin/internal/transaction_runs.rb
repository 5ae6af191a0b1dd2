# frozen_string_literal: true

# This file runs the block of a transaction until it commits [L-21] [L-31] [L-32] [L-33].

module Rasputin
  module Internal
    # One call of Client#transaction.
    class TransactionRuns
      # A longer wait would leave a busy key to those who have just won it.
      WAIT_MAX = 0.064
      # After these errors the block never runs again: a write may have happened, or time is up.
      FINAL = [OutcomeUnknownError, Timeout::Error].freeze
      # A node answers a wait for a turn within about two seconds.
      TURN_ATTEMPT = 5
      CONFLICT = ::Object.new.freeze

      def initialize(transport, timeout, idempotency_key)
        @transport = transport
        @idempotency_key = idempotency_key
        @allowed = @timeout = transport.timeout(timeout)
        @allowed_in_queue = transport.delivery_timeout(timeout)
        @began = Clock.now
        @waits = 0
      end

      def read_only(collections)
        ledger = Ledger.new(SnapshotReads.new(@transport, @timeout, collections))
        yield Transaction.new(ledger)
      ensure
        ledger&.finish
      end

      def until_committed(&)
        refuse_used_key
        commits = new_commits(nil)
        while CONFLICT.equal?(result = run_once(commits, &))
          @transport.journal.log(:debug, "a transaction has met a conflict")
          commits = new_commits(wait_after(commits.conflict))
        end
        result
      end

      private

      def new_commits(turn) = RunCommits.new(@transport, @timeout, turn, @began + @allowed_in_queue)

      def left = @began + @allowed - Clock.now

      # Returns the turn of the next run, or nil.
      def wait_after(conflict)
        give_up(conflict) if !conflict.too_slow.empty? && Clock.now - @began >= @timeout
        turn = await_turn(conflict.queue) unless conflict.queue.empty?
        return turn if turn

        wait = Attempts.wait(@waits, 0, left, most: WAIT_MAX) || give_up(conflict)
        raise Failure.closed(sent: false).to_error unless @transport.scope.pause(wait)

        @waits += 1
        nil
      end

      # Returns the turn, or nil if the time is over or the backoff must take its place.
      def await_turn(queue)
        before = @allowed
        @allowed = @allowed_in_queue
        @transport.turn_lines.in_front(queue, @began, @transport.scope, left) { keep_asking(queue) }
      rescue Error => e
        @allowed = before if e.is_a?(PermissionDeniedError)
        nil
      end

      def keep_asking(queue)
        while (seconds = left).positive?
          attempts = @transport.attempts([seconds, 2 * TURN_ATTEMPT].min)
          turn = @transport.run(attempts, nil, TURN_ATTEMPT, waiting: true) { ask(_1, queue) }
          return turn unless turn.empty?
        end
      end

      # A call that the end of the transaction cuts short says nothing against its node.
      def ask(attempt, queue)
        rpc = Api::TXN[:await_turn]
        waited_ms = ((Clock.now - @began) * 1000).ceil
        response = attempt.unary(rpc, rpc.encode(queue:, waited_ms:))
        return response.turn unless response.is_a?(Failure)

        left < Attempts::TIME_MIN && response.code == :deadline_exceeded ? "" : response
      end

      def run_once(commits)
        reads = CheckedReads.new(@transport, @timeout, commits)
        ledger = Ledger.new(reads)
        result = watching_exits(ledger) { yield Transaction.new(ledger) }
      rescue *FINAL
        raise
      rescue StandardError
        return CONFLICT if commits.conflict

        # The block may have failed on what its own twin has written.
        refuse_used_key
        raise
      else
        !commits.conflict && commit(ledger, reads, commits) ? result : CONFLICT
      ensure
        ledger&.finish
        commits.end_turn
      end

      # A +return+ cannot commit, because it looks like the +throw+ with which Timeout ends a block.
      def watching_exits(ledger)
        jumped = true
        yield.tap { jumped = false }
      rescue Exception # rubocop:disable Lint/RescueException
        jumped = false
        raise
      ensure
        if jumped && ledger.changes.values.any?(&:any?)
          @transport.journal.log(:warn, "a transaction has written nothing, because its block " \
                                        "was left early, as by break or return; use next to " \
                                        "commit, or raise an error to discard the writes")
        end
      end

      # Returns false after a conflict.
      def commit(ledger, reads, commits)
        required = ledger.required
        changes = ledger.changes
        return true if required.empty? && changes.values.all?(&:empty?)

        comparisons = required + reads.comparisons
        response = with_key(commits, comparisons:, **changes)
        return true if response.success

        failed = response.failed_comparison
        if failed < required.size
          unmet("required condition #{failed + 1} does not hold, so nothing was written; if it " \
                "guards a lock, acquire that again")
        elsif changes[:positions].any? && failed >= comparisons.size
          unmet("the claim or the position of a partition has changed, so nothing was written; " \
                "join the group anew")
        end
        commits.lose(response)
        false
      end

      def unmet(message)
        refuse_used_key
        raise Failure.unmet(message).to_error
      end

      def refuse_used_key = @idempotency_key && with_key(new_commits(nil))

      def with_key(commits, **fields)
        response = commits.commit(**fields, idempotency_key: @idempotency_key)
      rescue AlreadyExistsError
        used_key
      else
        response.repeated ? used_key : response
      end

      def used_key
        raise AlreadyExistsError.new("a transaction with this idempotency key was committed " \
                                     "before, so nothing was done again; treat it as done, or " \
                                     "give other work another key",
                                     code: :already_exists, reason: :already_exists)
      end

      def give_up(conflict)
        advice = conflict.too_slow.empty? ? "try again" : conflict.too_slow
        raise Failure.conflict_error("others kept changing what the transaction had read until " \
                                     "its timeout; nothing was written; #{advice}", conflict)
      end
    end
  end
end
