# frozen_string_literal: true

# Compares the checksum of long strings, which are folded, with that of their short parts.

require "minitest/autorun"
require "rasputin"

module Rasputin
  # The vectors cover short strings.
  class Crc32cTest < Minitest::Test
    CRC = Internal::Crc32c
    FOLD = CRC::DEGREE + CRC::STEP

    def test_folding_agrees_with_the_table
      [FOLD - 1, FOLD, FOLD + 1, (2 * FOLD) - 1, 2 * FOLD, 100_001, 1 << 20].each do |size|
        [Random.new(size).bytes(size), "\0" * size, [-1].pack("Vx#{size - 4}")].each do |bytes|
          assert_equal by_parts(bytes), CRC.of(bytes), size
        end
      end
    end

    def test_joining_gives_the_checksum_of_the_whole
      assert_equal 0xe3069283, CRC.join(CRC.of("1234"), CRC.of("56789"), 5)
      assert_equal 0xe3069283, CRC.join(CRC.of("123456789"), CRC.of(""), 0)
    end

    private

    def by_parts(bytes)
      (0...bytes.bytesize).step(10_000).reduce(0) do |crc, offset|
        part = bytes.byteslice(offset, 10_000)
        CRC.join(crc, CRC.of(part), part.bytesize)
      end
    end
  end
end
