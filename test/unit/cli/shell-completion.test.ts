import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { program } from '../../../src/cli/main.ts'
import { completionFor } from '../../../src/cli/shell-completion.ts'

function isInstalled(shell: string): boolean {
  return spawnSync(shell, ['-c', 'true']).status === 0
}

/** What each shell offers for words of which the last is not finished. */
const offers: Record<'bash' | 'zsh' | 'fish', (words: string[]) => string> = {
  bash: words => `COMP_WORDS=(${words.map(word => `'${word}'`).join(' ')}); COMP_CWORD=${words.length - 1}
_shoal; printf '%s\\n' "\${COMPREPLY[@]}"`,
  // zsh completion needs a terminal, so stubs print the candidates that match the typed prefix.
  zsh: words => `_describe() { print -rl -- \${\${(P)@[-1]}%%:*} | grep "^$PREFIX" }; _files() { : }
words=(${words.map(word => `'${word}'`).join(' ')}); CURRENT=${words.length}; PREFIX=$words[-1]; _shoal`,
  fish: words => `complete -C '${words.join(' ')}' | string replace -r '\\t.*' ''`,
}

const shells = (['bash', 'zsh', 'fish'] as const).filter(isInstalled)

test.each(shells)('%s completes commands, subcommands and options', shell => {
  const script = completionFor(shell, program())
  const before = shell === 'zsh' ? 'compdef() { : }\n' : ''
  const offered = (...words: string[]): string[] => {
    const { stdout, stderr } = spawnSync(shell, ['-c', `${before}${script}\n${offers[shell](words)}`], {
      encoding: 'utf8',
    })
    expect(stderr).toBe('')
    return stdout.split('\n').filter(line => line !== '')
  }
  expect(offered('shoal', 're').sort()).toEqual(['reader', 'recover', 'repl', 'report'])
  expect(offered('shoal', 'fs', 'get').sort()).toEqual(['get', 'getmerge'])
  expect(offered('shoal', '--json', 'fs', 'put', '--over')).toEqual(['--overwrite'])
  expect(offered('shoal', 'job', 'res')).toEqual(['result', 'resume'])
})
