# frozen_string_literal: true

# This file keeps the connections of one client in one process.

module Rasputin
  module Internal
    # Closing a channel while another thread begins a call on it would use freed memory. So a
    # connection is lent out, and its last user closes it. It is thread-safe.
    class Connections
      def initialize(workers)
        @workers = workers
        @lock = Mutex.new
        @by_address = {}
        @closed = false
      end

      # Yields the connection with these TLS files. It returns nil if the client is closed.
      def borrow(address, tls)
        connection = nil
        locked { (connection = find(address, tls)).users += 1 unless @closed }
        yield connection if connection
      ensure
        give_back(connection) if connection
      end

      def close
        locked do
          @closed = true
          @by_address.each_value { |connection| connection.close if connection.users.zero? }.clear
        end
      end

      private

      # After an interrupt in the middle, the count of users would be wrong for good, or the garbage
      # collector would destroy a channel again.
      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      # Streams that are under way outlive the channel that they began on.
      def find(address, tls)
        known = @by_address[address]
        return known if known && known.tls == tls

        fresh = @by_address[address] = Connection.new(address, tls, @workers)
        known.close if known&.users&.zero?
        fresh
      end

      def give_back(connection)
        locked do
          unused = (connection.users -= 1).zero?
          connection.close if unused && !@by_address[connection.address].equal?(connection)
        end
      end
    end
  end
end
