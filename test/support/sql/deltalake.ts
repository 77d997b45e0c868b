import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { promisify } from 'node:util'
import type { LocalFiles } from '../../../src/rdd/local/local-files.ts'
import { ciToolPath, requiresTools } from '../ci-tools.ts'

/** A Python with deltalake, pyarrow, pandas, requests, fsspec and hdfs. */
export const PYTHON = process.env['DELTALAKE_PYTHON'] ?? ciToolPath('deltalake', 'python')

export const hasDeltalake = requiresTools || existsSync(PYTHON)
if (!hasDeltalake)
  console.warn(
    'skipped: the tests that need deltalake from PyPI. Run scripts/test/install-tools.sh, or set DELTALAKE_PYTHON',
  )

/**
 * On a busy machine, pyarrow's threads can abort Python during shutdown. Scripts therefore exit without a normal
 * shutdown, and must close their own files.
 */
const EXIT = '\nimport os, sys; sys.stdout.flush(); os._exit(0)'

/** Runs a Python script, and returns its stdout. */
export async function python(script: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(PYTHON, ['-c', script + EXIT, ...args], {
    env: { ...process.env, AWS_EC2_METADATA_DISABLED: 'true' },
    maxBuffer: 2 ** 26,
    timeout: 120_000,
  })
  return stdout
}

/** Copies all files below a folder of this machine to `path`. */
export function copyIn(files: LocalFiles, folder: string, path: string): void {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const file = join(entry.parentPath, entry.name)
    if (entry.isFile()) files.write(`${path}/${relative(folder, file)}`, readFileSync(file))
  }
}

/** Copies all files below `path` to a folder of this machine. */
export function copyOut(files: LocalFiles, path: string, folder: string): void {
  for (const file of files.list(path)) {
    const target = join(folder, file.slice(path.length))
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, files.read(file))
  }
}
