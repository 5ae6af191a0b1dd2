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

    def test_lengths_around_each_change_of_the_folds_agree_with_single_bytes
      steps = (1..8).flat_map { |n| [n * FOLD, FOLD + (n * CRC::STEP)] }
      sizes = [*0..64, *steps.flat_map { |size| [*size - 2..size + 2] }].sort.uniq
      bytes = Random.new(1).bytes(sizes.last)
      crc = CRC::MASK
      [0, *sizes].each_cons(2) do |from, size|
        bytes[from...size].each_byte { |byte| crc = CRC::TABLE[(crc ^ byte) & 0xff] ^ (crc >> 8) }
        assert_equal crc ^ CRC::MASK, CRC.of(bytes[0, size]), size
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
