# frozen_string_literal: true

# This file is the thread of a pipeline: it opens streams, sends, repeats and ends operations.

module Rasputin
  module Internal
    # It waits only in the intake, where everything that happens reaches it. So deadlines are
    # kept while a node is being found, or takes no more bytes.
    class PipelineEngine
      # Deadlines that are this close together are handled at once.
      EXPIRY_STEP = 0.005

      # The operations for one node, and its stream if that is open. The lane to the endpoints has
      # no leader, and takes all repeats. A lane to a leader ends with its stream [L-17].
      Lane = Struct.new(:queue, :leader, :stream, :send_at)

      def initialize(transport, intake, scope, unordered:)
        @transport = transport
        @intake = intake
        @scope = scope
        @journal = transport.journal
        @leaders = transport.leaders
        @numbers = PipelineNumbers.new
        @home = Lane.new(PipelineQueue.new(@numbers))
        @lanes = { nil => @home }.compare_by_identity
        @order = (PipelineOrder.new { |one, outcome| note(one, outcome) } unless unordered)
        @settled = []
        @opening = @unreachable = nil
        @next_expiry = Float::INFINITY
      end

      def run
        @scope.add(@intake)
        turn until @scope.cancelled?
      ensure
        @scope.cancel
        @intake.shut
        start_timeouts(@intake.take(0).first)
        @order = nil
        end_all(Failure.closed(sent: true))
        @intake.remove(@intake.open_operations)
      end

      private

      def turn
        operations, events = @intake.take(seconds_to_wait)
        accept(operations)
        events.each(&:call)
        now = Clock.now
        expire(now) if now >= @next_expiry
        open_lanes.each { |lane| tend_stream(lane, now) }
        owed = open_lanes.sum { |lane| lane.stream.owed_count }
        open_lanes.each { |lane| send_or_gather(lane, owed, now) }
        open_stream if !@home.stream && !@opening && @home.queue.ready?(now)
        @intake.remove(@settled.slice!(0..)) unless @settled.empty?
      end

      def open_lanes = @lanes.values.select(&:stream)

      def seconds_to_wait
        times = @lanes.each_value.flat_map do |lane|
          may_send = lane.stream ? lane.stream.writable? : !@opening
          [lane.stream&.overdue_at, (lane.send_at || lane.queue.next_due if may_send)]
        end
        [@next_expiry, *times].compact.min - Clock.now
      end

      # A message costs as much as dozens of operations. If each response led to a message at once,
      # messages would shrink whenever a node answers one in parts, and never grow again.
      def send_or_gather(lane, owed, now)
        busy_until = lane.stream.busy_until(owed)
        lane.send_at = (busy_until if lane.queue.short_message? && now < busy_until)
        send_next(lane, now) if lane.stream.writable? && !lane.send_at
      end

      # Reading the clock for each operation would cost a few per cent.
      def start_timeouts(operations)
        now = Clock.now
        @next_expiry = operations.map { |one| one.start(now) }.push(@next_expiry).min
      end

      def accept(operations)
        start_timeouts(operations)
        @order&.hold_back(operations)
        return @home.queue.add(operations) unless @leaders

        operations.each { |one| route(one) }
      end

      def route(operation)
        leader = @leaders&.find(operation.fields)
        (@lanes[leader] || open_lane(leader)).queue << operation
      end

      def tend_stream(lane, now)
        stream = lane.stream
        outdated = !@transport.credentials.current.equal?(stream.identity)
        stream.leave if outdated || lane.leader&.left?
        @home.queue.add(lane.queue.drain) if lane.leader && stream.leaving?
        if stream.left? then drop_stream(lane)
        elsif stream.overdue_at&.<=(now) then break_stream(lane, Failure.silent)
        end
      end

      def send_next(lane, now)
        stream = lane.stream
        until (operations = lane.queue.take(now)).empty?
          operations.reject! { |one| one.attempts && end_if_of_another_user(one, stream) }
          return stream.write(operations, now) unless operations.empty?
        end
      end

      # A write that may have been executed is not repeated as another user [L-10].
      def end_if_of_another_user(operation, stream)
        attempts = operation.attempts
        return false if attempts.allows?(stream.identity.principal)

        settle(operation, attempts.error)
        true
      end

      def open_stream
        attempts = @opening = @transport.attempts(@transport.timeout(nil))
        Task.new("pipeline") do
          stream = @transport.run(attempts, @scope) { |attempt| greet(attempt) }
          @intake.post { opened(stream) }
        rescue StandardError => e
          @intake.post { not_opened(e) }
        end
      end

      # Its operations wait for the stream, and go to the endpoints if there is none.
      def open_lane(leader)
        lane = @lanes[leader] = Lane.new(PipelineQueue.new(@numbers), leader)
        identity = @transport.credentials.current
        Task.new("pipeline") do
          stream = @transport.at_leader(leader, identity, @transport.attempt_timeout, @scope) do
            greet(_1)
          end
        ensure
          @intake.post { stream.is_a?(PipelineStream) ? start(lane, stream) : drop_stream(lane) }
        end
        lane
      end

      def greet(attempt)
        PipelineStream.new(attempt, @intake, @transport.attempt_timeout).greet(attempt)
      end

      def opened(stream)
        @opening = @unreachable = nil
        start(@home, stream)
      end

      def start(lane, stream)
        lane.stream = stream
        read_on(lane, stream)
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
        @home.queue.drop_done
      end

      def read_on(lane, stream)
        stream.read_later do |response|
          next unless stream.equal?(lane.stream)

          response ||= Failure.broken
          next break_stream(lane, response) if response.is_a?(Failure)

          read_on(lane, stream)
          next take_values(stream, response) if response.is_a?(FoundValues)

          KeyMessages.results_of(response).each { |result| take_result(stream, result) }
        end
      end

      def take_values(stream, values)
        values.each do |id, value, version, expires, lease|
          operation = stream.answered(id) or next
          next repeat(operation, Failure.broken, stream.identity) unless operation.kind == :get

          succeed(operation, Entry.of(operation.fields[:key], value, version, expires, lease))
        end
      end

      def take_result(stream, result)
        operation = stream.answered(result[:id])
        return if operation.nil? || operation.done?

        outcome = KeyMessages.outcome(operation.kind, result, operation.fields)
        return succeed(operation, outcome) unless outcome.is_a?(Failure)

        outcome = outcome.at_leader if stream.connection.direct?
        if outcome.move_on?
          @transport.move_on(stream.connection)
          stream.leave
        end
        repeat(operation, outcome, stream.identity)
      end

      def break_stream(lane, failure)
        return if @scope.cancelled?

        stream = drop_stream(lane)
        failure = PipelineStream.failure_for_operations(failure)
        failure = failure.at_leader if lane.leader
        if @transport.renewed?(failure, stream.identity) || stream.lost_rights?(failure)
          failure = failure.with_verdict(:yes, unknown: false)
        else
          @transport.move_on(stream.connection)
        end
        stream.owed.each { |one| repeat(one, failure, stream.identity) unless one.done? }
      end

      def drop_stream(lane)
        @home.queue.add(@lanes.delete(lane.leader).queue.drain) if lane.leader
        lane.stream&.cancel
        lane.stream.tap { lane.stream = lane.send_at = nil }
      end

      def stream_that_owes(operation)
        @lanes.each_value.find { |lane| lane.stream&.owes?(operation) }&.stream
      end

      def repeat(operation, failure, identity)
        attempts = attempts_of(operation)
        attempts.note(failure, identity.principal)
        wait = attempts.next_wait
        @journal.failed(attempts, failure, wait)
        return settle(operation, attempts.error) unless wait

        operation.due = Clock.now + wait
        @home.queue.add_again(operation)
      end

      def expire(now)
        open = @intake.open_operations.reject(&:done?).each { |one| @order.renew(one) if one.held }
        late, rest = open.partition { |one| one.deadline <= now }
        late.each { |operation| give_up(operation) }
        @lanes.each_value { |lane| lane.queue.drop_done } unless late.empty?
        @next_expiry = [rest.map(&:deadline).min || Float::INFINITY, now + EXPIRY_STEP].max
      end

      # An operation reports the error of its last attempt [L-2].
      def give_up(operation)
        attempts = attempts_of(operation)
        if (stream = stream_that_owes(operation))
          attempts.note(Failure.silent, stream.identity.principal)
        elsif (unreachable = @opening&.last || @unreachable)
          attempts.note(unreachable, nil)
        end
        settle(operation, attempts.error)
      end

      def end_all(failure)
        @intake.open_operations.each do |operation|
          attempts = attempts_of(operation)
          attempts.maybe_written! if stream_that_owes(operation)
          settle(operation, attempts.error(failure))
        end
      end

      def attempts_of(operation)
        operation.attempts ||= Attempts.new(operation.timeout, @transport.endpoints,
                                            write: operation.write?, deadline: operation.deadline)
      end

      def succeed(operation, result)
        @journal.answered(operation.attempts)
        settle(operation, result, nil)
      end

      def settle(operation, outcome, error = outcome)
        return unless operation.future.settle(outcome, error)

        @settled << operation
        following = @order&.ended(operation, outcome, error)
        route(following) if following
      end

      # Ends an operation that the order has kept back.
      def note(operation, outcome)
        @settled << operation if operation.future.settle(outcome, (outcome if outcome.is_a?(Error)))
      end
    end
  end
end
