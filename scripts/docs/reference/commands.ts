import { Command, type Option } from 'commander'
import { program } from '../../../src/cli/main.ts'
import { variableOf } from '../../../src/cli/option-sources.ts'
import { addSharedOptions } from '../../../src/cli/settings.ts'
import { blocks, code, fenced, prose, table } from './markdown.ts'

const COMMON = addSharedOptions(new Command()).options

/** All commands, in the groups of `shoal --help`. */
export function commandsPage(): string {
  const root = program()
  const groups = Map.groupBy(subcommands(root), command => command.helpGroup().replace(/:$/, ''))
  return blocks(
    '# Commands',
    'This page has the same content as `shoal help COMMAND`.',
    moreHelp(root),
    '## Common options',
    'These options can come before or after the name of a command.',
    table(
      ['Option', 'Description'],
      COMMON.map(option => optionRow(root, option)),
    ),
    ...[...groups].flatMap(([heading, commands]) => [
      `## ${heading}`,
      ...commands.flatMap(command => sections(command, 'shoal')),
    ]),
  )
}

/** Without the hidden ones. */
export function subcommands(parent: Command): Command[] {
  const visible = parent.createHelp().visibleCommands(parent)
  return parent.commands.filter(command => visible.includes(command))
}

function sections(command: Command, parentPath: string): string[] {
  const path = `${parentPath} ${command.name()}`
  const help = command.createHelp()
  const section = blocks(
    `### ${code(path)}`,
    prose(command.description()),
    fenced('text', help.commandUsage(command)),
    table(
      ['Argument', 'Description'],
      command.registeredArguments.map(each => [code(each.name()), prose(help.argumentDescription(each))]),
    ),
    optionsTable(command, path === 'shoal peer'),
    moreHelp(command),
  )
  return [section, ...subcommands(command).flatMap(child => sections(child, path))]
}

function optionsTable(command: Command, readsEnvironment: boolean): string {
  const own = command.options.filter(
    option => !option.hidden && !COMMON.some(({ flags }) => flags === option.flags),
  )
  if (!readsEnvironment)
    return table(
      ['Option', 'Description'],
      own.map(option => optionRow(command, option)),
    )
  return table(
    ['Option', 'Description', 'Variable'],
    own.map(option => [
      ...optionRow(command, option),
      option.long === '--config' ? '' : code(variableOf(option)),
    ]),
  )
}

function optionRow(command: Command, option: Option): string[] {
  const description = command.createHelp().optionDescription(option)
  return [code(option.flags), prose(option.mandatory ? `required: ${description}` : description)]
}

/** The text of `addHelpText`, which Commander only prints. */
function moreHelp(command: Command): string {
  let printed = ''
  command.configureOutput({ writeOut: text => (printed += text), getOutHasColors: () => false }).outputHelp()
  const paragraphs = printed.slice(command.helpInformation().length).split('\n\n')
  return blocks(...paragraphs.map(text => paragraph(text.replace(/^\n/, '').trimEnd())))
}

function paragraph(text: string): string {
  if (text.startsWith('Example:\n')) return fenced('sh', text.replaceAll(/^Example:\n|^ {2}\$ /gm, ''))
  return text.startsWith('  ') ? fenced('text', text.replaceAll(/^ {2}/gm, '')) : prose(text)
}
