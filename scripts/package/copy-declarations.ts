import { execFileSync } from 'node:child_process'
import { cpSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { cachedBuild } from './cached-build.ts'
import { specifiersOf } from './imports.ts'

const ROOT = join(import.meta.dirname, '../..')
const TSC = fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json')))
const INPUTS = ['src/**/*.ts', 'tsconfig*.json', 'package*.json']

/** Copies the declarations of all modules into a folder. Emitting them is slow, so they are cached. */
export async function copyDeclarations(folder: string): Promise<void> {
  cpSync(await cachedBuild(INPUTS, emit), folder, { recursive: true })
}

/** Copies those that `index.d.ts` leads to. Users cannot import the others, which name packages that they do not get. */
export async function copyPublicDeclarations(folder: string): Promise<void> {
  const all = await cachedBuild(INPUTS, emit)
  const reached = new Set(['index.d.ts'])
  for (const file of reached) {
    cpSync(join(all, file), join(folder, file))
    for (const specifier of specifiersOf(join(all, file)))
      if (specifier.startsWith('.')) reached.add(join(dirname(file), specifier.replace(/\.[jt]s$/, '.d.ts')))
  }
}

async function emit(folder: string): Promise<void> {
  const args = [TSC, '-p', 'tsconfig.package.json', '--outDir', folder]
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit', timeout: 30 * 60_000 })
}
