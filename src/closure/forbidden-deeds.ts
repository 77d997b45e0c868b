/** What a top level must not do on workers, because each of them would do it again. */

export type Deed =
  | `calls ${string}()`
  | 'changes a file'
  | 'starts a process'
  | 'starts a server'
  | 'exits the process'
  /** Only forbidden in a module that runs for its settings. */
  | 'sends a request'

const withSync = (names: string): string[] => names.split(' ').flatMap(name => [name, `${name}Sync`])

export const MESH_OPENERS = ['connect', 'createLocal', 'createPeer']
export const FILE_WRITERS = withSync(
  'writeFile appendFile rm rmdir unlink rename truncate cp copyFile createWriteStream',
)
export const PROCESS_STARTERS = withSync('spawn exec execFile fork')

export function stoppedAt(place: string, deed: Deed): string {
  return `${place} ${deed} while its module loads, which every worker would repeat`
}

export function settingsMissing(reason: string): string {
  return `settings of packages may be missing on workers: ${reason}; put them into everywhere(() => …)`
}
