# frozen_string_literal: true

# This file keeps the connections of one client in one process.

module Rasputin
  module Internal
    # Closing a channel while another thread begins a call on it would use freed memory. So a
    # connection is lent out, and its last user closes it. It is thread-safe.
    class Connections
      def initialize(workers, endpoints)
        @workers = workers
        @endpoints = endpoints
        @lock = Mutex.new
        @open = []
        @closed = false
      end

      # Yields a connection with these TLS files. It returns nil if the client is closed.
      def borrow(address, tls, waiting)
        connection = nil
        locked { (connection = find(address, tls, waiting)).users += 1 unless @closed }
        yield connection if connection
      ensure
        give_back(connection) if connection
      end

      def close
        locked do
          @closed = true
          @open.each { |connection| connection.close if connection.users.zero? }.clear
        end
      end

      private

      # After an interrupt in the middle, the count of users would be wrong for good, or the garbage
      # collector would destroy a channel again.
      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      # Streams that are under way outlive the channel that they began on.
      def find(address, tls, waiting)
        fit = ->(one) { one.tls == tls && !one.left? }
        known = @open.find { |one| one.address == address && fit.call(one) && one.takes?(waiting) }
        return known if known

        fresh = Connection.new(address, tls, @workers, waiting:)
        addresses = @endpoints.addresses
        @open, unfit = @open.partition { |one| fit.call(one) && addresses.include?(one.address) }
        unfit.each { |one| one.close if one.users.zero? }
        (@open << fresh).last
      end

      def give_back(connection)
        locked do
          unused = (connection.users -= 1).zero?
          connection.close if unused && !@open.include?(connection)
        end
      end
    end
  end
end
