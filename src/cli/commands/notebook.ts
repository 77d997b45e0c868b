import { Command } from 'commander'
import { integerType, wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'

export function notebookCommand(): Command {
  return command(
    'notebook',
    'Open JupyterLab with the TypeScript kernel. Installs the kernel, and starts a local mesh if none is running. The mesh keeps running afterwards.',
  )
    .argument('[file]', 'notebook to open or create')
    .option('--lecture', 'copy the seven notebooks of the lecture to ./lecture, and start five peers there')
    .option('--no-browser', 'only print the URL')
    .option(
      '--port <n>',
      "JupyterLab's port (default: the first free one from 8888)",
      wholeNumber('--port', 1, 65_535),
    )
    .option(
      '--integers <type>',
      'number or bigint: what 64-bit integers of tables and files are (default: bigint)',
      integerType('--integers'),
    )
    .examples('shoal notebook', 'shoal notebook flights.ipynb', 'shoal notebook --lecture')
    .action(async (file, options, settings, self) => {
      if (options.lecture === true && (file ?? settings.peer) !== undefined)
        self.error('error: --lecture has notebooks and a mesh of its own, so it takes no file and no --peer')
      const { openNotebook } = await import('../notebook/open-notebook.ts')
      await openNotebook(file, options, settings)
    })
}

export function jupyterCommand(version: string): Command {
  return new Command('jupyter')
    .description('Manage the kernel for Jupyter and VS Code.')
    .addHelpText('after', '\nExample:\n  $ shoal jupyter install')
    .addCommand(installCommand())
    .addCommand(kernelCommand(version), { hidden: true })
}

function installCommand(): Command {
  return command(
    'install',
    'Register the kernel with Jupyter and VS Code. With --peer and --key, the kernel always connects to that mesh.',
  )
    .option(
      '--sys-prefix <dir>',
      "install into this Python environment (default: JUPYTER_DATA_DIR, or the user's Jupyter data directory)",
    )
    .option(
      '--integers <type>',
      'number or bigint: what 64-bit integers of tables and files are (default: bigint)',
      integerType('--integers'),
    )
    .option('--remove', 'remove the kernel')
    .examples('shoal jupyter install', 'shoal jupyter install --sys-prefix .venv')
    .runs(async () => (await import('../notebook/kernel-spec.ts')).install)
}

/** Some frontends, such as `jupyter run`, pass their own arguments on to the kernel. */
function kernelCommand(version: string): Command {
  return new Command('kernel')
    .description('Run the kernel of one notebook. Jupyter starts this command.')
    .argument('<file>', "Jupyter's connection file")
    .argument('[ignored...]', 'extra arguments from the frontend')
    .allowUnknownOption()
    .addHelpText('after', '\nExample:\n  $ shoal jupyter kernel kernel-1234.json')
    .action(async (file: string) => {
      const { runKernel } = await import('../notebook/kernel-process.ts')
      await runKernel(file, version)
    })
}
