import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/**
 * Does what the cell `!shoal stop NAME --kill` does, for code that has to choose the moment.
 * @param {string} name of a peer on this machine
 */
export async function pullThePlug(name) {
  const [node, shoal] = process.argv
  await promisify(execFile)(node, [shoal, 'stop', name, '--kill'])
}
