/** Writes `dist`: the bundle, and the type declarations of each module. */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.ts'

const ROOT = join(import.meta.dirname, '../..')
const DIST = join(ROOT, 'dist')
const TSC = fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json')))

rmSync(DIST, { recursive: true, force: true })
await bundle(DIST)
execFileSync(process.execPath, [TSC, '-p', 'tsconfig.package.json'], { cwd: ROOT, stdio: 'inherit' })
