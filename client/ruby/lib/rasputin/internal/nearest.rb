# frozen_string_literal: true

# This file moves a client that makes stale reads to its nearest endpoint [L-25].

module Rasputin
  module Internal
    # A thread times health checks, and exists only meanwhile. No call waits for it. It is
    # thread-safe, and belongs to one process.
    class Nearest
      INTERVAL_SECONDS = 30
      MARGIN_SECONDS = 0.001
      CHECK_SECONDS = 2
      CHECKS = 3
      SERVING = "\x08\x01"

      def initialize(endpoints, connections, credentials, scope)
        @endpoints = endpoints
        @connections = connections
        @credentials = credentials
        @scope = scope
        @lock = Mutex.new
        @task = nil
        @due = 0
      end

      # Begins a search if one is due, and the present endpoint is in use.
      def seek
        return if @endpoints.addresses.one?

        @lock.synchronize do
          next if Clock.now < @due || @scope.cancelled? || (@task && !@task.done?)
          next unless @connections.existing(@endpoints.current)

          @due = Clock.now + INTERVAL_SECONDS
          @task = Task.new("nearest") { search(@endpoints.current) }
        end
      rescue ThreadError
        nil # A process that is ending, or has too many threads, gets no further one.
      end

      # The scope must have been cancelled.
      def close = @task&.join(1)

      private

      def search(present)
        least = round_trip(present) or return
        (@endpoints.addresses - [present]).shuffle(random: SecureRandom).each do |other|
          break if least <= MARGIN_SECONDS || @scope.cancelled?

          seconds = round_trip(other)
          next unless seconds && (2 * seconds) + MARGIN_SECONDS < least

          least = seconds
          @endpoints.move_to(other)
        end
      end

      # Returns nil unless the node says that it serves.
      def round_trip(address)
        @connections.borrow(address, @credentials.current.tls, false) do |connection|
          next if connection.establish(CHECK_SECONDS, @scope)

          Array.new(CHECKS) { check(connection) or break [] }.min
        end
      end

      def check(connection)
        began = Clock.now
        Clock.now - began if connection.check(CHECK_SECONDS, @scope) == SERVING
      end
    end
  end
end
