# frozen_string_literal: true

# This file runs a call as a series of attempts [L-1] [L-2] [L-5].

module Rasputin
  module Internal
    # All calls of a client go through here. It is thread-safe.
    class Transport
      CONNECT_SECONDS = 1
      CALL_SECONDS = 10.0
      # A range knows a request id for ten minutes, so it recognises each repeat in this time.
      DELIVERY_SECONDS = 300.0

      # What belongs to one process, and is made anew in the child of a fork [L-4].
      State = Struct.new(:process, :ids, :endpoints, :scope, :workers, :connections, :crowd,
                         :producers, :pipelines, :turn_lines, :leaders, :nearest, :commit_gate,
                         :roll_call, :producer_errors, :silence_watch)

      attr_reader :addresses, :attempt_timeout, :silence_timeout, :credentials, :journal,
                  :partitioner

      def initialize(addresses, credentials, timeout:, attempt_timeout:, silence_timeout:, logger:,
                     interceptors:, routing:)
        # GRPC.prefork needs all calls to have ended, so none may run in the background unasked.
        @routing = routing.nil? && Forks.supported? ? false : routing
        @journal = Journal.new(addresses, logger)
        @interceptors = Interceptors.new(interceptors)
        @addresses = addresses
        @credentials = credentials
        @timeout = timeout || CALL_SECONDS
        @delivery_timeout = timeout || DELIVERY_SECONDS
        @attempt_timeout = attempt_timeout
        @silence_timeout = silence_timeout
        @partitioner = Partitioner.new(self)
        @lock = Mutex.new
        @closed = false
        @state = new_state
      end

      # Checks the timeout that a user has given to a call, and takes the client's for nil.
      def timeout(given) = given.nil? ? @timeout : Arguments.timeout(given)

      # Does the same for a producer, a pipeline or a transaction that has queued [L-19].
      def delivery_timeout(given) = given.nil? ? @delivery_timeout : Arguments.timeout(given)

      # Lets closing wait for the producer. It is held weakly, and its thread keeps a busy one.
      def enlist(producer) = state.producers[producer] = producer

      # Lets closing wait for the pipeline, and say what it loses.
      def enlist_pipeline(pipeline) = state.pipelines[pipeline] = pipeline

      # An attempt that waits for news takes half of the timeout, so that a second node gets a turn.
      def waiting_attempt(timeout) = [@silence_timeout, timeout / 2].min

      # An attempt that carries the bytes of an object gets at least half of the timeout.
      def carrying_attempt(timeout) = [@attempt_timeout, timeout / 2].max

      def scope = state.scope

      def endpoints = state.endpoints

      def turn_lines = state.turn_lines

      def commit_gate = state.commit_gate

      # These outlast a producer that the program has dropped.
      def producer_errors = state.producer_errors

      def crowd = state.crowd

      def nearest = state.nearest

      # Returns nil if the client calls only its endpoints.
      def leaders = state.leaders

      # Leaves the node and the connection on which a call has failed.
      def move_on(connection)
        connection.leave
        return endpoints.move_on_from_leader(connection.address) if connection.direct?

        endpoints.move_on(connection.address)
      end

      def attempts(timeout, write: false) = Attempts.new(timeout, endpoints, write:)

      def with_id(count = 1, &) = state.ids.with(count, &)

      # Makes a call with one response. Pass write for a write that needs no request id.
      def call(rpc, fields, timeout, write: false, scope: nil, attempt_timeout: @attempt_timeout,
               **patience)
        request = rpc.encode(fields)
        attempts = Attempts.new(timeout(timeout), endpoints, write:, **patience)
        target = Api.target_of(rpc, fields)
        run(attempts, scope, attempt_timeout, target:) { |attempt| attempt.unary(rpc, request) }
      end

      # Makes a call with one response and a request id of this many numbers.
      def write(rpc, fields, timeout, count: 1, **options)
        with_id(count) do |id|
          fields[:request_id] = id
          call(rpc, fields, timeout, write: true, **options)
        end
      end

      # Yields an Attempt until the block returns something else than a Failure, and returns that.
      # Pass waiting for a call that may stay open for long [L-12]. The first attempt goes to the
      # leader of the target, which has the fields of a request on one key [L-17].
      def run(attempts, scope = nil, attempt_timeout = @attempt_timeout, waiting: false,
              target: nil, &block)
        state = self.state
        scope ||= state.scope
        Forks.check unless @closed
        state.endpoints.settle(attempts.left / 2, scope)
        while true # Kernel#loop would hide a StopIteration.
          identity = @credentials.current
          raise attempts.error unless attempts.allows?(identity.principal)

          leader = target && !attempts.last && state.leaders&.find(target)
          if leader && !scope.cancelled? && attempts.time_for_another?
            seconds = [attempt_timeout, attempts.left].min
            direct = at_leader(leader, identity, seconds, scope, &block)
          else
            direct = nil
          end
          address = state.endpoints.current
          outcome = direct ||
                    attempt(address, identity, attempts, scope, attempt_timeout, waiting, &block)
          break unless outcome.is_a?(Failure)

          attempts.note(outcome, identity.principal)
          next if renewed?(outcome, identity) && attempts.time_for_another?

          state.endpoints.move_on(address) if outcome.move_on? && !direct
          wait = attempts.next_wait
          @journal.failed(attempts, outcome, wait)
          scope.pause(wait || raise(attempts.error))
        end
        # A pipeline opens without a word from the node.
        @journal.answered(attempts) unless outcome.is_a?(PipelineStream)
        outcome
      end

      # Yields one Attempt at a leader, and returns the value of the block. It returns nil if the
      # connection cannot be used.
      def at_leader(connection, identity, seconds, scope)
        outcome = leaders.attempt(connection, identity, seconds, scope) do |attempt|
          yield attempt.under(state.silence_watch)
        end
        return outcome unless outcome.is_a?(Failure)

        outcome.at_leader.tap { |failure| move_on(connection) if failure.move_on? }
      end

      # Tells whether the failure may be due to files that have changed since [L-10].
      def renewed?(failure, identity)
        return false unless failure.code == :unauthenticated || failure.handshake_at

        !@credentials.reload.equal?(identity)
      end

      def closed? = @closed

      # Raises the first error that nobody has read [L-16]. After the program's own failure, it
      # waits only as long as the end of a program does, and logs the errors.
      def close(after_failure: false)
        producers = state.producers.values
        pipelines = state.pipelines.values
        return Ending.finish_all(producers + pipelines) if after_failure

        errors = drain(producers, pipelines)
        first = UnreadErrors.foremost(errors)
        errors.each { |error| @journal.unread(error) unless error.equal?(first) }
        raise first if first
      ensure
        pipelines&.each(&:report_cut_off)&.each(&:cancel)
        shut_down
        # A producer that is cut off must get to warn before the program ends.
        producers&.each(&:cancel)
      end

      private

      def drain(producers, pipelines)
        errors = []
        producers.each(&:drain)
        pipelines.each { |pipeline| errors << pipeline.drain }
        [producer_errors.take, *errors.slice!(0..)].compact
      rescue SystemExit, SignalException => e
        Ending.finish_all(producers + pipelines) if Ending.exit?(e)
        raise
      ensure
        errors&.each { |error| @journal.unread(error) }
      end

      def shut_down
        @closed = true
        state.scope.cancel
        state.leaders&.close
        state.nearest.close
        state.silence_watch.close
        state.roll_call.close
        state.connections.close
        state.workers.close
      end

      def attempt(address, identity, attempts, scope, attempt_timeout, waiting)
        return Failure.closed(sent: false) if scope.cancelled?

        outcome = state.connections.borrow(address, identity.tls, waiting) do |connection|
          patience = [CONNECT_SECONDS, attempt_timeout, attempts.left].min
          cause = connection.establish(patience, scope) ||
                  admit(connection, identity, attempts, scope)
          next if scope.cancelled?
          next cause.is_a?(Failure) ? cause : unreachable(address, cause) if cause
          raise attempts.error unless attempts.time_for_another?

          seconds = [attempt_timeout, attempts.left].min
          attempt = Attempt.new(connection, identity, seconds, scope, @interceptors)
          result = yield attempt.under(state.silence_watch)
          connection.leave if result.is_a?(Failure) && result.move_on?
          result
        end
        outcome || Failure.closed(sent: false)
      end

      def admit(connection, identity, attempts, scope)
        state.roll_call.admit(connection, identity, [@attempt_timeout, attempts.left].min, scope)
      end

      def unreachable(address, cause)
        trouble = cause.handshake ? "the TLS handshake with #{address} failed" : address
        Failure.new(:unavailable, :store_unreachable,
                    "no node of #{@addresses.join(", ")} could be reached; " \
                    "the last cause: #{trouble}: #{cause.text}",
                    unreached: address, handshake_at: (address if cause.handshake))
      end

      def state
        return @state if @state.process == ThisProcess.mark

        @lock.synchronize do
          next if @state.process == ThisProcess.mark

          Forks.keep(@state)
          @state = new_state
          @state.scope.cancel if @closed
        end
        @state
      end

      def new_state
        workers = Workers.new
        endpoints = Endpoints.new(@addresses)
        scope = Scope.new
        connections = Connections.new(workers, endpoints)
        roll_call = RollCall.new(endpoints, connections, @interceptors, scope)
        unless @routing == false
          leaders = Leaders.new(endpoints, connections, @credentials, @interceptors, scope,
                                roll_call:, forced: @routing)
        end
        State.new(ThisProcess.mark, RequestIds.new, endpoints, scope, workers, connections,
                  Crowd.new(self), ObjectSpace::WeakMap.new, ObjectSpace::WeakMap.new,
                  TurnLines.new, leaders, Nearest.new(endpoints, connections, @credentials, scope),
                  CommitGate.new, roll_call, UnreadErrors.new,
                  SilenceWatch.new(endpoints, connections, scope, @attempt_timeout))
      end
    end
  end
end
