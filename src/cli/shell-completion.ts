import type { Command } from 'commander'
import { quoted } from './terminal/shell-quote.ts'

/** The subcommands and options of one command. `at` is its path, such as '/fs/put', or '' for `shoal` itself. */
interface CommandNode {
  at: string
  commands: { name: string; text: string }[]
  options: { long: string; short: string | undefined; takesValue: boolean; text: string }[]
}

type Shell = 'bash' | 'zsh' | 'fish'

/** Generates a static completion script, so that Tab starts no process. Other arguments complete as file names. */
export function completionFor(shell: Shell, root: Command): string {
  const nodes = nodesOf(root, '')
  return { bash, zsh, fish }[shell](nodes)
}

function nodesOf(command: Command, at: string): CommandNode[] {
  const commands = command.commands.map(each => ({
    name: each.name(),
    text: firstSentence(each.description()),
  }))
  const options = command.createHelp().visibleOptions(command)
  return [
    {
      at,
      commands,
      options: options.flatMap(({ long, short, required, description }) =>
        long === undefined || long === null
          ? []
          : [{ long, short: short ?? undefined, takesValue: required, text: firstSentence(description) }],
      ),
    },
    ...command.commands.flatMap(each => nodesOf(each, `${at}/${each.name()}`)),
  ]
}

/** Shortens a description to fit a completion menu. */
function firstSentence(text: string): string {
  return text.split(/(?<=[^.])[.:;](?: |$)| \(/)[0]!
}

function bash(nodes: readonly CommandNode[]): string {
  const cases = nodes.map(({ at, commands, options }) => {
    const names = commands.map(({ name }) => name).join(' ')
    return `    ${quoted(at)}) commands=${quoted(names)} options=${quoted(options.map(({ long }) => long).join(' '))} ;;`
  })
  return `_shoal() {
  local at='' commands='' options='' i word="\${COMP_WORDS[COMP_CWORD]}"
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$at/\${COMP_WORDS[i]}" in
      ${wordsOf(nodes).join(' | ')}) at="$at/\${COMP_WORDS[i]}" ;;
    esac
  done
  case "$at" in
${cases.join('\n')}
  esac
  [[ $word == -* ]] && commands=$options
  COMPREPLY=($(compgen -W "$commands" -- "$word"))
}
complete -o default -F _shoal shoal
`
}

function zsh(nodes: readonly CommandNode[]): string {
  const item = (name: string, text: string): string => quoted(`${name}:${text.replaceAll(':', ' ')}`)
  const cases = nodes.map(({ at, commands, options }) => {
    const names = commands.map(({ name, text }) => item(name, text)).join(' ')
    const longs = options.map(({ long, text }) => item(long, text)).join(' ')
    return `    (${quoted(at)}) commands=(${names}) options=(${longs}) ;;`
  })
  return `_shoal() {
  local at='' word
  local -a commands options
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case "$at/$word" in
      (${wordsOf(nodes).join('|')}) at="$at/$word" ;;
    esac
  done
  case "$at" in
${cases.join('\n')}
  esac
  if [[ $PREFIX == -* ]]; then _describe -o option options
  elif (( $#commands )); then _describe command commands
  else _files
  fi
}
compdef _shoal shoal
`
}

function fish(nodes: readonly CommandNode[]): string {
  const lines = nodes.flatMap(({ at, commands, options }) => {
    const here = `complete -c shoal -n ${quoted(`__shoal_at "${at}"`)}`
    return [
      ...commands.map(({ name, text }) => `${here} -f -a ${name} -d ${quoted(text)}`),
      ...options.map(({ long, short, takesValue, text }) => {
        const names = `-l ${long.slice(2)}${short === undefined ? '' : ` -s ${short.slice(1)}`}`
        return `${here} ${names}${takesValue ? ' -r' : ''} -d ${quoted(text)}`
      }),
    ]
  })
  return `function __shoal_at
  set -l at ''
  set -l words (commandline -opc)
  for word in $words[2..]
    switch "$at/$word"
      case ${wordsOf(nodes).join(' ')}
        set at "$at/$word"
    end
  end
  test "$at" = "$argv[1]"
end
${lines.join('\n')}
`
}

function wordsOf(nodes: readonly CommandNode[]): string[] {
  return nodes.map(({ at }) => at).filter(at => at !== '')
}
