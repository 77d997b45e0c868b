import { expect, test } from 'vitest'
import { bodyOf } from '../../../../src/base/index.ts'
import { hdfsChecksum } from '../../../../src/web/webhdfs/hdfs-checksum.ts'

/** The checksums that Hadoop 3.3.6 returned for these files, in blocks of 1 MiB. */
test.each([
  [0, 'MD5-of-0MD5-of-0CRC32', '00000000000000000000000070bc8f4b72a86921468bf8e8441dce51'],
  [1, 'MD5-of-0MD5-of-512CRC32C', '000002000000000000000000dc236201841049096ad31b6213203a90'],
  [512, 'MD5-of-0MD5-of-512CRC32C', '000002000000000000000000e6e61fbd4c76a34aad61c16d8e9352dd'],
  [1000, 'MD5-of-0MD5-of-512CRC32C', '0000020000000000000000005398e0bf4dd7d043de555fd13485c7ab'],
  [1048576, 'MD5-of-0MD5-of-512CRC32C', '0000020000000000000000005308c3e1a769f0720d623f114382e545'],
  [1048577, 'MD5-of-2048MD5-of-512CRC32C', '000002000000000000000800745e83782217476516c5d6f59dae93f0'],
  [2500000, 'MD5-of-2048MD5-of-512CRC32C', '000002000000000000000800bbb032ca36d7c3f251bfebe3af3f9a48'],
  [4500001, 'MD5-of-2048MD5-of-512CRC32C', '000002000000000000000800bcd76d67d14a452813ef5f3992194214'],
])(
  'a file of %i bytes has the same checksum as in HDFS, for any chunk size',
  async (size, algorithm, bytes) => {
    const file = new Uint8Array(size).map((_, at) => at % 251)
    for (const step of [333, 2 ** 18, 2 ** 23]) {
      const pieces = Array.from({ length: Math.ceil(size / step) }, (_, at) =>
        file.subarray(at * step, (at + 1) * step),
      )
      expect(await hdfsChecksum(bodyOf(...pieces), 2 ** 20)).toEqual({ algorithm, bytes, length: 28 })
    }
  },
)
