# frozen_string_literal: true

# This file reads the clocks.

module Rasputin
  module Internal
    # Times and durations are seconds unless a name says otherwise.
    module Clock
      UPTIME = (Process::CLOCK_BOOTTIME if defined?(Process::CLOCK_BOOTTIME))

      module_function

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

      # This clock also counts the time for which the machine was suspended.
      def uptime = Process.clock_gettime(UPTIME || Process::CLOCK_MONOTONIC)

      def wall = Process.clock_gettime(Process::CLOCK_REALTIME)

      def wall_ms = Process.clock_gettime(Process::CLOCK_REALTIME, :millisecond)

      def time_at(milliseconds) = Time.at(milliseconds / 1000, milliseconds % 1000, :millisecond)

      # Waits on a condition variable until the block is true, and tells whether it is. The caller
      # holds the lock. With nil as seconds, there is no limit.
      def await(condition, lock, seconds)
        deadline = seconds && (now + seconds)
        until yield
          left = deadline && (deadline - now)
          return false if left && left <= 0

          condition.wait(lock, left&.clamp(..3600))
        end
        true
      end
    end
  end
end
