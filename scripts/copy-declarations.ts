import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  renameSync,
} from 'node:fs'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '..')
const CACHE = join(ROOT, 'node_modules/.cache/declarations')
const INPUTS = ['src/**/*.ts', 'tsconfig*.json', 'package*.json']

/** Copies the package's declarations into a folder. Emitting them is slow, so they are cached by a hash of their inputs. */
export function copyDeclarations(folder: string): void {
  const hash = createHash('sha256')
  for (const file of globSync(INPUTS, { cwd: ROOT }).toSorted())
    hash.update(file).update(readFileSync(join(ROOT, file)))
  const cached = join(CACHE, hash.digest('hex'))
  if (!existsSync(cached)) emit(cached)
  cpSync(cached, folder, { recursive: true })
}

function emit(folder: string): void {
  mkdirSync(CACHE, { recursive: true })
  using draft = mkdtempDisposableSync(join(CACHE, 'draft-'))
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc')
  const args = [tsc, '-p', 'tsconfig.package.json', '--emitDeclarationOnly', '--outDir', draft.path]
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit', timeout: 30 * 60_000 })
  try {
    renameSync(draft.path, folder)
  } catch (error) {
    // Another process may have emitted the same meanwhile.
    if (!existsSync(folder)) throw error
  }
}
