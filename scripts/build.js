/**
 * Makes `dist`, the JavaScript that the package has instead of the sources. npm runs it as `prepare`: after `npm ci`, before
 * `npm pack`, and when somebody installs from git. Plain JavaScript on purpose: these may have an older Node.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))

/** Undefined after an install without development packages. */
function compiler() {
  try {
    return join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin', 'tsc')
  } catch {
    return undefined
  }
}

const tsc = compiler()
if (tsc !== undefined) {
  rmSync(join(root, 'dist'), { recursive: true, force: true })
  execFileSync(process.execPath, [tsc, '-p', 'tsconfig.package.json'], { cwd: root, stdio: 'inherit' })
  cpSync(join(root, 'src/web/page/styles'), join(root, 'dist/web/page/styles'), { recursive: true })
} else if (process.env.npm_command === 'pack' || process.env.npm_command === 'publish') {
  console.error('error: the package cannot be made without TypeScript. Run `npm ci` first.')
  process.exitCode = 1
}
// Else nothing is missing: a checkout runs its sources.
