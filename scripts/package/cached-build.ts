import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '../..')
const CACHE = join(ROOT, 'node_modules/.cache/builds')
/** Longer than any test run, which may still use an earlier build. */
const UNUSED_MS_MAX = 12 * 3_600_000

type Build = (folder: string) => Promise<void>

/**
 * Returns the folder that `build` has filled, now or earlier from the same inputs.
 * @param inputs Patterns of all files that the result depends on, relative to the checkout.
 */
export async function cachedBuild(inputs: string[], build: Build): Promise<string> {
  const hash = createHash('sha256')
  for (const file of globSync(inputs, { cwd: ROOT }).sort())
    hash.update(file).update(readFileSync(join(ROOT, file)))
  const folder = join(CACHE, hash.digest('hex').slice(0, 12))
  if (!existsSync(folder)) await buildAtomically(folder, build)
  utimesSync(folder, new Date(), new Date())
  removeUnusedBuilds()
  return folder
}

async function buildAtomically(folder: string, build: Build): Promise<void> {
  mkdirSync(CACHE, { recursive: true })
  using draft = mkdtempDisposableSync(join(CACHE, 'draft-'))
  // A temporary folder is private, but other users run the build too.
  chmodSync(draft.path, 0o755)
  await build(draft.path)
  try {
    renameSync(draft.path, folder)
  } catch (error) {
    // Another process may have finished the same build first.
    if (!existsSync(folder)) throw error
  }
}

function removeUnusedBuilds(): void {
  for (const name of readdirSync(CACHE)) {
    const usedAtMs = statSync(join(CACHE, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
    if (Date.now() - usedAtMs > UNUSED_MS_MAX) rmSync(join(CACHE, name), { recursive: true, force: true })
  }
}
