import { execFileSync } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { cachedBuild } from './cached-build.ts'

const ROOT = join(import.meta.dirname, '../..')
const TSC = fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json')))
const INPUTS = ['src/**/*.ts', 'tsconfig*.json', 'package*.json']

/** Copies the package's declarations into a folder. Emitting them is slow, so they are cached. */
export async function copyDeclarations(folder: string): Promise<void> {
  cpSync(await cachedBuild(INPUTS, emit), folder, { recursive: true })
}

async function emit(folder: string): Promise<void> {
  const args = [TSC, '-p', 'tsconfig.package.json', '--outDir', folder]
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit', timeout: 30 * 60_000 })
}
