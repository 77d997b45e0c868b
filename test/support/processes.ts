import { execFileSync } from 'node:child_process'

export interface LiveProcess {
  pid: number
  parent: number
  command: string
}

/** All processes but zombies. They come from `ps`, because macOS has no /proc. */
export function liveProcesses(): LiveProcess[] {
  const columns = ['state', 'pid', 'ppid', 'args'].flatMap(name => ['-o', `${name}=`])
  const listing = execFileSync('ps', ['-A', '-ww', ...columns], { encoding: 'utf8', maxBuffer: 2 ** 26 })
  return Array.from(listing.matchAll(/^ *[^Z\s]\S* +(\d+) +(\d+) +(.*)$/gm), ([, pid, parent, command]) => ({
    pid: Number(pid),
    parent: Number(parent),
    command: command!,
  }))
}

/** Whether the process is alive, and its command line contains the text. */
export function isAlive(pid: number, command = ''): boolean {
  return liveProcesses().some(each => each.pid === pid && each.command.includes(command))
}

/** The pids of the live children whose command line contains the text. */
export function childrenOf(parent: number, command: string): number[] {
  return liveProcesses()
    .filter(each => each.parent === parent && each.command.includes(command))
    .map(({ pid }) => pid)
}
