# frozen_string_literal: true

# This file logs the repeats and the outages of one client [L-23].

module Rasputin
  module Internal
    # A call is anything with the attribute failing_since. It is thread-safe.
    class Journal
      WARN_AFTER = 3
      WARN_AGAIN = 30

      # The default. Newer Rubies have Logger only as a gem, which a program's bundle may lack.
      module StandardErrorLog
        def self.debug(_message) = nil
        def self.info(message) = write("INFO", message)
        def self.warn(message) = write("WARN", message)

        def self.write(level, message)
          $stderr.write("#{Time.now.strftime("%FT%T.%L%:z")} #{level} rasputin: #{message}\n")
        end
      end

      def initialize(addresses, logger)
        @logger = logger || StandardErrorLog
        unless %i[debug info warn].all? { |level| @logger.respond_to?(level) }
          Arguments.wrong_type("logger", "a Logger", logger)
        end
        @endpoints = addresses.join(", ")
        @lock = Mutex.new
        @since = @failed_at = nil
        @warned_at = -Float::INFINITY
        @announced = false
        # Other calls are answered during a partial outage, and do not end it.
        @partial = false
      end

      # The error of a logger must not take the place of a write's outcome.
      def log(level, message)
        Thread.handle_interrupt(Workers::DEFERRED) do
          @logger.public_send(level, message)
        rescue StandardError
          nil
        end
      end

      # Says what an ending leaves behind [L-28].
      def unconfirmed(buffer, amount)
        log(:warn, "a Rasputin #{buffer} ends with #{amount} unconfirmed; close it first, which " \
                   "waits for them")
      end

      # Logs an error that no call can raise, if there is one [L-39].
      def unread(error)
        return unless error

        log(:warn, "a Rasputin pipeline or producer has an error that nobody has read; close it " \
                   "to get that: #{error.code.upcase}: #{error.message}")
      end

      def failed(call, failure, repeated, now = Clock.now)
        return if failure.closed?

        cause = "#{(failure.reason || failure.code).upcase}: #{failure.message}"
        log(:debug, "repeating a call after #{cause}") if repeated
        return answered(call) if failure.repeat == :no || failure.reason == :conflict

        seconds = @lock.synchronize { note(call, now) } or return
        log(:warn, "calls to #{@endpoints} have failed for #{seconds.round} s; check the " \
                   "endpoints and the cluster; the last failure was #{cause}")
      end

      def answered(call)
        return unless (@since || @announced) && @lock.synchronize { recover(call) }

        log(:info, "calls to #{@endpoints} are answered again")
      end

      private

      # Returns the length of the outage if a warning is due.
      def note(call, now)
        # Failures with a long idle time between them are not one outage.
        @since = now if @since.nil? || now - @failed_at > WARN_AGAIN
        @failed_at = now
        seconds = now - [@since, call.failing_since ||= now].min
        return if seconds < WARN_AFTER || said?(now)

        @warned_at = now
        @announced = true
        @partial = call.failing_since < @since
        seconds
      end

      # Calls that fail between the answers to others do not make a new outage.
      def said?(now) = now - @warned_at < WARN_AGAIN && (@announced || now - @since < WARN_AFTER)

      # Tells whether an outage ends for which there was a warning.
      def recover(call)
        @since = nil
        return if @partial && !call&.failing_since && Clock.now - @failed_at < WARN_AGAIN

        @announced.tap { @announced = false }
      end
    end
  end
end
