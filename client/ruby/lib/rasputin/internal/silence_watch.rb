# frozen_string_literal: true

# This file notices a node that has frozen or vanished, long before an attempt times out [L-35].

module Rasputin
  module Internal
    # Each connection with calls has one thread, so that a call needs no timer. It is thread-safe,
    # and belongs to one process.
    class SilenceWatch
      QUIET_SECONDS_MIN = 0.5
      LAST_CHANCE_SECONDS = 0.05
      STANDBYS_MAX = 5
      # On a slow network, a health check would wait behind a larger request.
      BYTES_MAX = 64 << 10

      # The calls of a connection, each with whether it was ended for silence. At quiet_since the
      # connection had its last answer, or got a call while it had none.
      Line = Struct.new(:calls, :quiet_since)

      def initialize(endpoints, connections, scope, attempt_timeout)
        @endpoints = endpoints
        @connections = connections
        @scope = scope
        @patience = [attempt_timeout / 6.0, QUIET_SECONDS_MIN].max
        @lock = Mutex.new
        @lines = {}.compare_by_identity
        @tasks = []
      end

      # Returns what the block returns, or a Failure if the call was ended for silence.
      def watch(connection, call)
        # GRPC.prefork needs all calls to have ended, and a check may outlast the program's call.
        return yield if @endpoints.addresses.one? || Forks.supported?

        line = enter(connection, call)
        answer = yield
        return Failure.silent if line.calls[call] && answer.is_a?(Failure) && !@scope.cancelled?

        line.quiet_since = Clock.now unless answer.is_a?(Failure) && answer.bare?
        answer
      ensure
        line&.calls&.delete(call)
      end

      # The scope must have been cancelled.
      def close = @lock.synchronize { @tasks.dup }.each { |task| task.join(1) }

      private

      def enter(connection, call)
        @lock.synchronize do
          line = @lines[connection] || begin_line(connection)
          line.quiet_since = Clock.now if line.calls.empty?
          line.calls[call] = false
          line
        end
      end

      def begin_line(connection)
        line = Line.new({}.compare_by_identity, Clock.now)
        @lines[connection] = line if start { patrol(connection, line) }
        line
      end

      # The caller holds the lock.
      def start(&)
        @tasks.reject!(&:done?)
        @tasks << Task.new("silence", &)
      rescue ThreadError
        nil # A process that is ending, or has too many threads, gets no further one.
      end

      def patrol(connection, line)
        while (since = next_round(connection, line))
          break unless @scope.pause(since + @patience - Clock.now)

          examine(connection, line, since) if line.calls.size.positive?
          line.quiet_since = Clock.now if line.quiet_since == since
        end
      ensure
        @lock.synchronize { @lines.delete(connection) if @lines[connection].equal?(line) }
      end

      # An interrupt may have kept a call from leaving its line, but has cancelled it.
      def next_round(connection, line)
        @lock.synchronize do
          next line.quiet_since unless line.calls.keys.all?(&:cancelled?)

          @lines.delete(connection)
          nil
        end
      end

      # Leaves the node if it is silent while another one answers. Without that standby, the cause
      # may be this process, its network, or a load on all nodes.
      def examine(connection, line, since)
        quiet = -> { line.quiet_since == since && !connection.transfers? }
        return if !quiet.call || connection.kept?

        scope = @scope.child
        later(@patience / 2, scope) { connect_afresh(connection, line, scope) }
        return unless silent?(connection, @patience, scope) && quiet.call

        standby, seconds = first_to_answer(connection, scope.child)
        return unless standby && silent?(connection, seconds + LAST_CHANCE_SECONDS, scope)

        abandon(connection, line, standby) if quiet.call
      ensure
        scope&.cancel
      end

      def later(seconds, scope)
        @lock.synchronize { start { yield if scope.pause(seconds) } }
      end

      def silent?(connection, seconds, scope)
        answer = @connections.lend(connection) { connection.check(seconds, scope) }
        answer.is_a?(Failure) && answer.code == :deadline_exceeded
      end

      # The checks on the old connection may wait behind a large response, which no request
      # foretells. So it counts as an answer if the node takes a new one.
      def connect_afresh(connection, line, scope)
        fresh = @connections.open_direct(connection.address, connection.tls, "none") or return
        taken = @connections.lend(fresh) { fresh.establish(5 * @patience, scope).nil? }
        line.quiet_since = Clock.now if taken
      ensure
        @connections.drop(fresh) if fresh
      end

      # Asks one address after another, without waiting for the former ones, because any may be a
      # further address of the silent node. It also returns the time that the answers took.
      def first_to_answer(connection, race)
        answers = []
        others = @endpoints.others_than(connection.address).first(STANDBYS_MAX)
        others.each_with_index do |to, rank|
          later(rank * @patience / STANDBYS_MAX, race) do
            began = Clock.now
            next unless answers_twice?(to, connection.tls, race)

            answers << [to, Clock.now - began]
            race.cancel
          end
        end
        race.pause(3 * @patience)
        answers.first
      end

      # With the second check, the fresh connection has had time for four round trips.
      def answers_twice?(address, tls, scope)
        @connections.borrow(address, tls, false) do |other|
          other.establish(@patience, scope).nil? &&
            2.times.all? { other.check(@patience, scope).is_a?(String) }
        end
      end

      def abandon(connection, line, standby)
        @endpoints.move_on(connection.address)
        @endpoints.move_to(standby)
        connection.leave
        calls = @lock.synchronize { line.calls.transform_values! { true }.keys }
        calls.each(&:cancel)
      end
    end
  end
end
