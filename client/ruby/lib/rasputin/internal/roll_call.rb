# frozen_string_literal: true

# This file asks the endpoints for their cluster, and keeps requests back while they differ [L-37].

module Rasputin
  module Internal
    # Each question has a thread, which exists only meanwhile. It is thread-safe, and belongs to one
    # process.
    class RollCall
      QUESTION_SECONDS = 5
      GRACE_SECONDS = 0.5
      # The other endpoints need three round trips more, because their connections are new.
      ROUND_TRIPS_TO_CONNECT = 3
      ROUND_SECONDS_MIN = 0.05
      CLUSTER_IN_REFUSAL = /another cluster answers, (\d+)/

      # Both messages of WhoAmI count as empty.
      module Question
        def self.path = "/rasputin.auth.v1.AuthService/WhoAmI"
        def self.decode_request(_) = nil
      end

      # The cluster is nil until the node has answered, and empty if that has told none.
      Answer = Struct.new(:ended, :asking, :cluster, :failure, :task)

      def initialize(endpoints, connections, interceptors, scope)
        @endpoints = endpoints
        @connections = connections
        @interceptors = interceptors
        @scope = scope
        @lock = Mutex.new
        @answers = {}
        @mixed = nil
        @open = 0
        @began = @others_until = -Float::INFINITY
        # An endpoint has told its cluster in this round.
        @heard = false
      end

      # It is false while the endpoints differ, or their answers are still awaited.
      def calm? = !@mixed && (@open < 1 || !awaits_others?)

      # Tells whether a request may go to the address without #admit.
      def admits?(address) = @endpoints.addresses.one? || (@answers[address]&.cluster && calm?)

      # Returns nil once a request may go on this established connection, and otherwise a Failure
      # or a Connection::Cause.
      def admit(connection, identity, seconds, scope)
        return if admits?(connection.address)

        since = Clock.now
        own = locked { @answers[connection.address] ||= Answer.new(-Float::INFINITY) }
        until locked { decided?(connection, identity, own, since, since + (seconds / 2.0)) }
          waited = Clock.now - since
          return silent if waited >= seconds
          return silent unless scope.pause((waited / 4).clamp(0.001, ROUND_SECONDS_MIN))
        end
        locked { conclude(own) }
      end

      # The scope must have been cancelled.
      def close = locked { @answers.values }.each { |answer| answer.task&.join(1) }

      private

      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      def silent = Connection::Cause.new("no answer came in time")

      def awaits_others? = @open.positive? && Clock.now < @others_until

      # Asks all endpoints if that is due.
      def decided?(connection, identity, own, since, others_until)
        doubtful = own.cluster.nil? || @mixed
        return @heard && !awaits_others? if doubtful && own.asking
        return !awaits_others? || Clock.now >= others_until unless doubtful && own.ended < since

        begin_round(connection, identity, own) if Clock.now >= @began + ROUND_SECONDS_MIN
        false
      end

      def conclude(own)
        return Failure.unmet(@mixed) if @mixed
        return if own.cluster
        return silent if own.asking
        # Without a failure, an interceptor has raised. It does so with the request too.
        return own.failure if own.failure.nil? || own.failure.repeat == :each_endpoint

        Connection::Cause.new(own.failure.message)
      end

      def begin_round(connection, identity, own)
        @began = Clock.now
        @heard = false
        @answers = @endpoints.addresses.to_h do |address|
          [address, @answers[address] || Answer.new(-Float::INFINITY)]
        end.merge(connection.address => own)
        compare
        @answers.each do |address, answer|
          next if answer.asking

          lent = connection if answer.equal?(own)
          answer.task = Task.new("roll-call") { ask(address, lent, identity, answer) }
          answer.asking = true
          @open += 1
        end
      rescue ThreadError
        nil # A process that is ending, or has too many threads, gets no further one.
      end

      # Without a connection, the question has one of its own.
      def ask(address, connection, identity, answer)
        spare = @connections.open_direct(address, identity.tls, "none") unless connection
        used = connection || spare
        outcome = (used && @connections.lend(used) { exchange(used, identity) }) || Failure.broken
      ensure
        locked { note(answer, outcome) }
        @connections.drop(spare) if spare
      end

      def exchange(connection, identity)
        cause = connection.establish(QUESTION_SECONDS, @scope)
        return Failure.new(:unavailable, nil, cause.text) if cause

        headers = identity.metadata.merge("rasputin-cluster" => "none")
        @interceptors.around(:request_response, Question, "", headers, QUESTION_SECONDS) do |sent|
          call = connection.call(Question.path, QUESTION_SECONDS, @scope)
          call.exchange("", sent)
        ensure
          call&.cancel
        end
      end

      def cluster_in(outcome)
        return outcome && "" unless outcome.is_a?(Failure)

        told = outcome.message[CLUSTER_IN_REFUSAL, 1]
        told || ("" if %i[unimplemented permission_denied].include?(outcome.code))
      end

      # Calls read without the lock, so nothing may look calm in between.
      def note(answer, outcome)
        cluster = cluster_in(outcome)
        answer.asking = false
        answer.ended = Clock.now
        answer.failure = (outcome unless cluster)
        unless @heard || cluster.to_s.empty?
          @heard = true
          connecting = ROUND_TRIPS_TO_CONNECT * (answer.ended - @began)
          @others_until = answer.ended + GRACE_SECONDS + connecting
        end
        answer.cluster = cluster if cluster
        compare
        @open -= 1
      end

      def compare
        told = @answers.transform_values(&:cluster).reject { |_, cluster| cluster.to_s.empty? }
        places = told.map { |address, cluster| "#{address} to #{cluster}" }.join(", ")
        refusal = "the endpoints lead to different clusters (#{places}); name only nodes of one " \
                  "cluster"
        @mixed = (refusal if told.values.uniq.size > 1)
      end
    end
  end
end
