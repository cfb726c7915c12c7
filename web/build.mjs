// Builds the console into build/, or runs a development server: build.mjs [--serve LEATD].
// SPDX-License-Identifier: Apache-2.0
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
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

/** Returns a comment with the licences of the bundled packages, which must accompany their code. */
function notices() {
  const licences = ['preact', '@preact/signals', '@preact/signals-core', '@noble/hashes'].map(
    (name) => `${name}\n\n${readFileSync(join('node_modules', name, 'LICENSE'), 'utf8')}`,
  )
  return `/*!\n${licences.join('\n')}*/`
}

async function build() {
  const output = { outdir: 'build', minify: true, write: false, footer: { js: notices() } }
  const result = await esbuild.build({ ...options, ...output })
  const names = {}
  rmSync('build', { recursive: true, force: true })
  mkdirSync('build/assets', { recursive: true })
  for (const { path, contents } of result.outputFiles) {
    const kind = path.endsWith('.css') ? 'css' : 'js'
    const hash = createHash('sha256').update(contents).digest('hex').slice(0, 12)
    names[kind] = `assets/console-${hash}.${kind}`
    writeFileSync(join('build', names[kind]), contents)
  }
  writeFileSync('build/index.html', page(names.js, names.css))
}

if (process.argv[2] === '--serve') {
  const { serve } = await import('./serve.mjs')
  await serve(esbuild, options, page('main.js', 'main.css'), process.argv[3])
} else {
  await build()
}
