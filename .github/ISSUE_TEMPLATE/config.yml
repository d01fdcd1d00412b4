contact_links:
  - name: Report a vulnerability
    url: https://github.com/ichor-project/ichor/security/advisories/new
    about: Use this private form, not an issue.
  - name: Troubleshooting
    url: https://github.com/ichor-project/ichor/blob/main/docs/guides/troubleshooting.md
    about: What to do when an operation is blocked or has failed.
