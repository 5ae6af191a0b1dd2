# frozen_string_literal: true

# This file parses endpoints, and chooses the one to ask [L-1].

module Rasputin
  module Internal
    # The addresses of the nodes, and which of them is in use. It is thread-safe.
    class Endpoints
      DEFAULT_PORT = 8880
      AVOID_SECONDS = 10
      FORM = /\A(?<host>\[[\h:.]+(?:%[\w.-]+)?\]|[\w.-]+)(?::(?<port>\d{1,5}))?\z/

      def self.parse(typed)
        match = FORM.match(Arguments.text(typed, "an endpoint").strip)
        port = match && (match[:port] || DEFAULT_PORT).to_i
        return "#{match[:host]}:#{port}".freeze if port&.between?(1, 65_535)

        Arguments.refuse("the endpoint #{typed.inspect} is not of the form host:port; put an " \
                         "IPv6 address in brackets, and several endpoints in an Array")
      end

      attr_reader :current

      def initialize(addresses)
        @addresses = addresses
        @current = addresses.sample(random: SecureRandom)
        @left_at = {}
        @lock = Mutex.new
      end

      # Calls that fail together move on once, because only the first still names the current one.
      def move_on(from)
        @lock.synchronize do
          next unless from == @current

          now = @left_at[from] = Clock.now
          others = @addresses.rotate(@addresses.index(from) + 1)
          free = others.find { |to| !@left_at.key?(to) || now - @left_at[to] >= AVOID_SECONDS }
          @current = free || others.min_by { |to| @left_at[to] }
        end
      end
    end
  end
end
