import { defineConfig } from "@playwright/test";

export default defineConfig({
  testDir: "tests",
  projects: [
    { name: "tidemill", testIgnore: "apache-kafka.spec.ts" },
    { name: "apache-kafka", testMatch: "apache-kafka.spec.ts" },
  ],
  // The tests share one `tidemill dev`, and each uses names of its own.
  workers: 1,
  // Each step has its own limit. The longest test takes two minutes beside another stage on a slow machine.
  timeout: 480_000,
  expect: { timeout: 30_000 },
  forbidOnly: true,
  reporter: "list",
  use: {
    viewport: { width: 1440, height: 900 },
    actionTimeout: 30_000,
    screenshot: "only-on-failure",
    // `tidemill dev --secure` has a certificate of its own CA.
    ignoreHTTPSErrors: true,
    launchOptions: { executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-background-networking"] },
  },
});
