import { readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { svelte } from "@sveltejs/vite-plugin-svelte";
import { type Plugin, defineConfig } from "vite";

/** Replaces each file by its compressed form, which the binary embeds and serves as it is. */
const compress: Plugin = {
  name: "compress",
  apply: "build",
  closeBundle() {
    for (const path of readdirSync("dist").map((name) => `dist/${name}`)) {
      writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }));
      rmSync(path);
    }
    // Cargo would rebuild the console every time if the directory were missing.
    writeFileSync("dist/.gitkeep", "");
  },
};

export default defineConfig({
  // Relative URLs let a reverse proxy serve the console under any path.
  base: "./",
  plugins: [svelte(), compress],
  build: { assetsDir: "", assetsInlineLimit: 0, modulePreload: { polyfill: false }, license: { fileName: "licenses.txt" } },
  server: { proxy: { "/api": { target: process.env.CONSOLE_URL ?? "http://127.0.0.1:8080", changeOrigin: false } } },
});
