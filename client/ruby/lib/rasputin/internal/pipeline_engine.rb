# frozen_string_literal: true

# This file is the thread of a pipeline: it opens streams, sends, repeats and ends operations.

module Rasputin
  module Internal
    # It waits only in the intake, where everything that happens reaches it. So deadlines are
    # kept while a node is being found, or takes no more bytes.
    class PipelineEngine
      # Deadlines that are this close together are handled at once.
      EXPIRY_STEP = 0.005

      def initialize(transport, intake, scope)
        @transport = transport
        @intake = intake
        @scope = scope
        @queue = PipelineQueue.new
        @settled = []
        @stream = @opening = @unreachable = @send_at = nil
        @next_expiry = Float::INFINITY
      end

      def run
        @scope.add(@intake)
        turn until @scope.cancelled?
      ensure
        @scope.cancel
        @intake.shut
        @intake.take(0)
        end_all(Failure.closed(sent: true))
        @intake.remove(@settled)
      end

      private

      def turn
        operations, events = @intake.take(seconds_to_wait)
        accept(operations)
        events.each(&:call)
        now = Clock.now
        expire(now) if now >= @next_expiry
        tend_stream(now) if @stream
        @send_at = (@stream.busy_until if @stream && gathering?(now))
        send_next(now) if @stream&.writable? && !@send_at
        open_stream if !@stream && !@opening && @queue.ready?(now)
        @intake.remove(@settled.slice!(0..)) unless @settled.empty?
      end

      def seconds_to_wait
        may_send = @stream ? @stream.writable? : !@opening
        send_at = @send_at || @queue.next_due if may_send
        [@next_expiry, @stream&.overdue_at, send_at].compact.min - Clock.now
      end

      # A message costs as much as dozens of operations. If each response led to a message at once,
      # messages would shrink whenever a node answers one in parts, and never grow again.
      def gathering?(now) = @queue.short_message? && now < @stream.busy_until

      def accept(operations)
        operations.each { |one| @next_expiry = one.deadline if one.deadline < @next_expiry }
        @queue.add(operations)
      end

      def tend_stream(now)
        @stream.leave unless @transport.credentials.current.equal?(@stream.identity)
        if @stream.left? then drop_stream
        elsif @stream.overdue_at&.<=(now) then break_stream(Failure.silent)
        end
      end

      def send_next(now)
        until (operations = @queue.take(now)).empty?
          operations.reject! { |one| one.attempts && end_if_of_another_user(one) }
          return @stream.write(operations, now) unless operations.empty?
        end
      end

      # A write that may have been executed is not repeated as another user [L-10].
      def end_if_of_another_user(operation)
        attempts = operation.attempts
        return if attempts.allows?(@stream.identity.principal)

        settle(operation, attempts.error)
      end

      def open_stream
        attempts = @opening = @transport.attempts(@transport.timeout(nil))
        Task.new("pipeline") do
          stream = @transport.run(attempts, @scope) do |attempt|
            PipelineStream.new(attempt, @intake, @transport.attempt_timeout).greet(attempt)
          end
          @intake.post { opened(stream) }
        rescue StandardError => e
          @intake.post { not_opened(e) }
        end
      end

      def opened(stream)
        @opening = @unreachable = nil
        @stream = stream
        read_on(stream)
      end

      # If only the time has run out, operations with a longer timeout go on waiting.
      def not_opened(error)
        attempts = @opening
        @opening = nil
        @unreachable = attempts.last
        if error.is_a?(ForkError)
          @intake.open_operations.each { |operation| settle(operation, error.dup) }
        elsif !error.is_a?(Error)
          end_all(Failure.new(:internal, nil, "the stream cannot be opened: #{error.inspect}"))
        elsif attempts.handshake_failed_everywhere? || (@unreachable && @unreachable.repeat != :yes)
          end_all(attempts.last)
        end
        @queue.drop_done
      end

      def read_on(stream)
        stream.read_later do |response|
          next unless stream.equal?(@stream)
          next break_stream(response || Failure.broken) if response.nil? || response.is_a?(Failure)

          read_on(stream)
          next take_values(response) if response.is_a?(FoundValues)

          KeyMessages.results_of(response).each { |result| take_result(result) }
        end
      end

      def take_values(values)
        values.each do |id, value, version, expires, lease|
          operation = @stream.answered(id) or next
          next repeat(operation, Failure.broken, @stream.identity) unless operation.kind == :get

          succeed(operation, Entry.of(operation.fields[:key], value, version, expires, lease))
        end
      end

      def take_result(result)
        operation = @stream.answered(result[:id])
        return if operation.nil? || operation.done?

        outcome = KeyMessages.outcome(operation.kind, result, operation.fields)
        return succeed(operation, outcome) unless outcome.is_a?(Failure)

        if outcome.move_on?
          @transport.move_on(@stream.connection)
          @stream.leave
        end
        repeat(operation, outcome, @stream.identity)
      end

      def break_stream(failure)
        return if @scope.cancelled?

        stream = drop_stream
        failure = PipelineStream.failure_for_operations(failure)
        if @transport.renewed?(failure, stream.identity) || stream.lost_rights?(failure)
          failure = failure.with_verdict(:yes, unknown: false)
        else
          @transport.move_on(stream.connection)
        end
        stream.owed.each { |one| repeat(one, failure, stream.identity) unless one.done? }
      end

      def drop_stream
        @stream.cancel
        @stream.tap { @stream = nil }
      end

      def repeat(operation, failure, identity)
        attempts = attempts_of(operation)
        attempts.note(failure, identity.principal)
        wait = attempts.next_wait
        @transport.journal.failed(attempts, failure, wait)
        return settle(operation, attempts.error) unless wait

        operation.due = Clock.now + wait
        @queue.add_again(operation)
      end

      def expire(now)
        late, rest = @intake.open_operations.reject(&:done?).partition { |one| one.deadline <= now }
        late.each { |operation| give_up(operation) }
        @queue.drop_done unless late.empty?
        @next_expiry = [rest.map(&:deadline).min || Float::INFINITY, now + EXPIRY_STEP].max
      end

      # An operation reports the error of its last attempt [L-2].
      def give_up(operation)
        attempts = attempts_of(operation)
        if @stream&.owes?(operation)
          attempts.note(Failure.silent, @stream.identity.principal)
        elsif (unreachable = @opening&.last || @unreachable)
          attempts.note(unreachable, nil)
        end
        settle(operation, attempts.error)
      end

      def end_all(failure)
        @intake.open_operations.each do |operation|
          attempts = attempts_of(operation)
          attempts.maybe_written! if @stream&.owes?(operation)
          settle(operation, attempts.error(failure))
        end
      end

      def attempts_of(operation)
        operation.attempts ||= Attempts.new(operation.timeout, @transport.endpoints,
                                            write: operation.write?, deadline: operation.deadline)
      end

      def succeed(operation, result)
        @transport.journal.answered(operation.attempts)
        settle(operation, result)
      end

      def settle(operation, outcome)
        operation.future.settle(outcome)
        @settled << operation
      end
    end
  end
end
