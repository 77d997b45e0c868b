/**
 * Loaded through NODE_OPTIONS, this makes Shoal and its tests take their macOS branches on Linux: they see the platform
 * `darwin`, and neither /proc nor /dev/full. Node and other packages still see Linux, so that native add-ons load.
 */
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')

const LINUX_ONLY = /^\/(?:proc(?:\/|$)|dev\/full$)/
/** Shoal's `thisPlatform` says which native code can run here, and that is still Linux's. */
const SEES_LINUX = /\bnode:|\bthisPlatform\b|node_modules\/(?!shoal\/|\.cache\/)/
const PATH_FUNCTIONS = [
  'access',
  'exists',
  'open',
  'readFile',
  'readdir',
  'readlink',
  'stat',
  'symlink',
  'writeFile',
]
const realPlatform = process.platform

function platformOfCaller() {
  const holder = { stack: '' }
  Error.captureStackTrace(holder, platformOfCaller)
  const [, caller] = holder.stack.split('\n')
  return caller === undefined || SEES_LINUX.test(caller) ? realPlatform : 'darwin'
}

function hideLinuxPaths(owner, name) {
  const original = owner[name]
  if (original === undefined) return
  owner[name] = (path, ...rest) =>
    original(typeof path === 'string' && LINUX_ONLY.test(path) ? `/not-on-macos${path}` : path, ...rest)
}

Object.defineProperty(process, 'platform', { configurable: true, get: platformOfCaller })
for (const name of PATH_FUNCTIONS) {
  hideLinuxPaths(fs, `${name}Sync`)
  hideLinuxPaths(fs.promises, name)
}
syncBuiltinESMExports()
