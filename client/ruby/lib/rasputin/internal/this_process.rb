# frozen_string_literal: true

# This file tells a process from those that it was forked from, however that was done [L-4].

module Rasputin
  module Internal
    # Linux empties a certain page in each child. The pid is only the second choice, because it may
    # be equal in another namespace, and newer Rubies cache it. This module is thread-safe.
    module ThisProcess
      READ_WRITE = 3
      PRIVATE_ANONYMOUS = 0x22
      WIPE_ON_FORK = 18

      class << self
        # Returns a number that the child of a fork does not share with its parent.
        def mark
          return Process.pid unless PAGE

          found = PAGE[0]
          found >= 1 ? found : first_mark
        end

        private

        # In this order, threads that find the page empty together write the same mark.
        def first_mark
          former = @latest
          found = PAGE[0]
          found >= 1 ? found : @latest = PAGE[0] = (former % 127) + 1
        end

        # An emulator may accept any advice without following it.
        def wiped_page
          return unless RUBY_PLATFORM.include?("linux")

          require "fiddle"
          page = system_call("mmap", 0, 1, READ_WRITE, PRIVATE_ANONYMOUS, -1, 0)
          return if page == -1 || system_call("madvise", page, 1, -1).zero?

          Fiddle::Pointer.new(page) if system_call("madvise", page, 1, WIPE_ON_FORK).zero?
        rescue LoadError, StandardError
          nil
        end

        def system_call(name, *arguments)
          result = name == "mmap" ? Fiddle::TYPE_LONG : Fiddle::TYPE_INT
          Fiddle::Function.new(Fiddle::Handle::DEFAULT[name], [Fiddle::TYPE_LONG] * arguments.size,
                               result).call(*arguments)
        end
      end

      @latest = 0
      PAGE = wiped_page
      mark
    end
  end
end
