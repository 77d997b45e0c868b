import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { systemFs } from '../../../../src/dht/store/system-fs.ts'

it('a closed handle never reads or closes the file that reuses its descriptor', async () => {
  const path = fileURLToPath(import.meta.url)
  const closed = await systemFs.open(path, 'r')
  await closed.close()
  await using next = await systemFs.open(path, 'r')
  await closed.close()
  await expect(closed.read(new Uint8Array(1), 0, 1, 0)).rejects.toThrow(/fd/)
  expect(await next.read(new Uint8Array(1), 0, 1, 0)).toMatchObject({ bytesRead: 1 })
})
