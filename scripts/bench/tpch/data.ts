import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { generateTables } from './generate.ts'
import { Judge } from './judge.ts'

/** The folder `scale-N` below `parent`, with a Parquet file for each table. It is made when it is not there. */
export async function tpchFolder(parent: string, scale: number): Promise<string> {
  const folder = join(parent, `scale-${scale}`)
  if (existsSync(folder)) return folder
  await mkdir(parent, { recursive: true })
  const draft = await mkdtemp(`${folder}-draft-`)
  try {
    await promisify(execFile)('tpchgen-cli', [
      'parquet',
      '--scale-factor',
      String(scale),
      '--output-dir',
      draft,
    ])
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOENT')) throw error
    console.log('  tpchgen-cli (PyPI) is not installed: our own, slower generator makes the tables')
    using duck = await Judge.open(2)
    await generateTables(duck, draft, { scale, seed: 1 })
  }
  await rename(draft, folder)
  return folder
}
