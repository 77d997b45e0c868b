import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { tempFolder } from '../../../../../support/temp-folder.ts'

const MODULE = import.meta.resolve('../../../../../../src/node/executor/worker/storage/cache-files.ts')

test('a partition whose last chunk fits only in part is not stored', async () => {
  await using folder = await tempFolder('cache-files')
  const program = `
    const { CacheFiles } = await import(${JSON.stringify(MODULE)})
    const files = new CacheFiles({ directory: ${JSON.stringify(folder.path)}, peer: 'p', reserveBytes: 0 })
    console.log(await files.write({ partition: 0 }, [new Uint8Array(100_000)]).catch(error => error.code))`
  // A limit on the size of files cuts a write short, as a full disk does.
  const command = 'ulimit -f 8 && exec "$0" --input-type=module -e "$1"'
  const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
  const { stdout } = await promisify(execFile)('sh', ['-c', command, process.execPath, program], { env })
  expect([stdout.trim(), await readdir(folder.path)]).toEqual(['DISK_FAILED', []])
})
