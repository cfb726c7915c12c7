// Builds the console into build/, or runs a development server: build.mjs [--serve LEATD].
// SPDX-License-Identifier: Apache-2.0
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

// Packages are in the current directory. The sources are beside this file and are not modified.
const home = dirname(fileURLToPath(import.meta.url))
const esbuild = createRequire(join(process.cwd(), 'package.json'))('esbuild')
const options = {
  entryPoints: [join(home, 'src/main.tsx'), join(home, 'src/main.css')],
  nodePaths: [join(process.cwd(), 'node_modules')],
  bundle: true,
  format: 'esm',
  target: 'es2022',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  legalComments: 'none',
  logLevel: 'warning',
}

/** Returns index.html with the file names of its script and stylesheet filled in. */
function page(script, style) {
  return readFileSync(join(home, 'src/index.html'), 'utf8')
    .replace('main.js', script)
    .replace('main.css', style)
}

/** Returns a comment with the licences of a script's packages, which must accompany their code. */
function notices({ inputs }) {
  const names = Object.keys(inputs).flatMap(
    (path) => /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [],
  )
  const licences = [...new Set(names)]
    .sort()
    .map((name) => `${name}\n\n${readFileSync(join('node_modules', name, 'LICENSE'), 'utf8')}`)
  return `/*!\n${licences.join('\n')}*/\n`
}

/** The SQL editor is larger than all pages together, so it is a script that only its page loads. */
async function build() {
  const output = { outdir: 'build', minify: true, write: false, metafile: true }
  const chunks = { splitting: true, chunkNames: '[name]' }
  const { outputFiles, metafile } = await esbuild.build({ ...options, ...output, ...chunks })
  if (outputFiles.length !== 3) throw new Error('src/editor.ts must share no code with the pages')
  const textOf = (name) =>
    outputFiles.find(({ path }) => basename(path) === name).text +
    (name.endsWith('.js') ? notices(metafile.outputs[`build/${name}`]) : '')
  const save = (name, kind, text) => {
    const file = `${name}-${createHash('sha256').update(text).digest('hex').slice(0, 12)}.${kind}`
    writeFileSync(join('build/assets', file), text)
    return file
  }
  rmSync('build', { recursive: true, force: true })
  mkdirSync('build/assets', { recursive: true })
  const editor = save('editor', 'js', textOf('editor.js'))
  const script = save('console', 'js', textOf('main.js').replace('./editor.js', `./${editor}`))
  const style = save('console', 'css', textOf('main.css'))
  writeFileSync('build/index.html', page(`assets/${script}`, `assets/${style}`))
}

if (process.argv[2] === '--serve') {
  const { serve } = await import('./serve.mjs')
  await serve(esbuild, options, page('main.js', 'main.css'), process.argv[3])
} else {
  await build()
}
