import { existsSync, globSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** A release runs on the Node that its checkout installs. A link beside its `shoal` command records which that is. */

/** The Node for a `shoal` command, and for programs that import its library. */
export function nodeOf(program: string): string {
  return existsSync(linkOf(program)) ? linkOf(program) : process.execPath
}

/** Gives a command the Node that `tools/runtime` has installed in a checkout, if it has one for this platform. */
export function linkOwnNode(program: string, checkout: string): void {
  const [installed] = globSync('node_modules/node-{bin,darwin,linux}-*/bin/node', { cwd: checkout })
  if (installed !== undefined) symlinkSync(join(checkout, installed), linkOf(program))
}

function linkOf(program: string): string {
  return join(dirname(program), 'node')
}
