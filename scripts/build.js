/**
 * Makes `dist`, the JavaScript that the package has instead of the sources. npm runs it as `prepare`: after `npm ci`, before
 * `npm pack`, and when somebody installs from git. Plain JavaScript on purpose: these may have an older Node.
 */
import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'

/** False after an install without development packages. */
function hasBundler() {
  try {
    createRequire(import.meta.url).resolve('rolldown/package.json')
    return true
  } catch {
    return false
  }
}

if (hasBundler()) {
  // On npm's PATH, `node` is now that of `tools/runtime`, even if this process has an older one.
  execFileSync('node', [fileURLToPath(new URL('package/build.ts', import.meta.url))], { stdio: 'inherit' })
} else if (process.env.npm_command === 'pack' || process.env.npm_command === 'publish') {
  console.error('error: the package cannot be made without the development packages. Run `npm ci` first.')
  process.exitCode = 1
}
// Else nothing is missing: a checkout runs its sources.
