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
        @direct = []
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

      # Runs the block while the connection stays open. It returns nil if that was dropped.
      def lend(connection)
        lent = false
        locked { lent = connection.users += 1 if kept?(connection) }
        yield if lent
      ensure
        give_back(connection) if lent
      end

      # Returns the connection for single calls to an endpoint, if there is one.
      def existing(address)
        locked { @open.find { |one| one.address == address && !one.left? && one.takes?(false) } }
      end

      # Returns a connection to a leader or for one question until #drop, or nil after #close.
      def open_direct(address, tls, cluster)
        locked do
          next if @closed

          (@direct << Connection.new(address, tls, @workers, waiting: false, cluster:)).last
        end
      end

      def drop(connection)
        connection.abandon
        locked { connection.close if @direct.delete(connection) && connection.users.zero? }
      end

      def close
        locked do
          @closed = true
          [@open, @direct].each { |list| list.each { |one| one.close if one.users.zero? }.clear }
        end
      end

      private

      # After an interrupt in the middle, the count of users would be wrong for good, or the garbage
      # collector would destroy a channel again.
      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      def kept?(connection) = (connection.direct? ? @direct : @open).include?(connection)

      # Streams that are under way outlive the channel that they began on.
      def find(address, tls, waiting)
        fit = ->(one) { one.tls == tls && !one.left? }
        known = @open.find { |one| one.address == address && fit.call(one) && one.takes?(waiting) }
        return known if known

        addresses = @endpoints.addresses
        options = addresses.one? ? Connection::SOLE_OPTIONS : Connection::OPTIONS
        fresh = Connection.new(address, tls, @workers, waiting:, options:)
        @open, unfit = @open.partition { |one| fit.call(one) && addresses.include?(one.address) }
        unfit.each { |one| one.close if one.users.zero? }
        (@open << fresh).last
      end

      def give_back(connection)
        locked do
          unused = (connection.users -= 1).zero?
          connection.close if unused && !kept?(connection)
        end
      end
    end
  end
end
